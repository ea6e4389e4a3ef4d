from ..common import define_failover_exercise

check_program_survived = define_failover_exercise("05.11", "library", needs="05.4")
