from ..failover_exercise import define_failover_exercise

check_program_survived = define_failover_exercise("19.8", "museum", needs="19.3")
