#!/bin/sh
# Stands in for uv in a graded notebook. The lab's environment is active already, and nothing can be installed.
subcommand=
while [ $# -gt 0 ]; do
  case $subcommand:$1 in
    *:--project | *:--directory | *:--group | *:--extra | *:--with | *:--python | *:-p) shift ;;
    run:-m | run:--module) shift && exec python -m "$@" ;;
    run:-) exec python "$@" ;;
    *:-*) ;;
    run:*.py) exec python "$@" ;;
    run:*) exec "$@" ;;
    :run) subcommand=run ;;
    :sync) exit 0 ;;
    *) break ;;
  esac
  shift
done
echo "uv: command not found. The grader has only 'uv run COMMAND'." >&2
exit 127
