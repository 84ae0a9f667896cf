#!/bin/bash
# Runs the real ssh, and stores each report of a node in the directory $OUTAGE_REPORTS.
set -u
[[ ${!#} == *" agent" ]] || exec "$OUTAGE_SSH" "$@"

host=${*: -2:1}
answer=$OUTAGE_REPORTS/$host-$EPOCHREALTIME.json
exec 3>"$answer"

# The request only arrives after ssh has started.
feed() {
	exec 2>/dev/null
	read -r request
	[[ $request == *'"node","status"'* ]] || rm "$answer"
	printf '%s\n' "$request"
	exec cat
}

exec "$OUTAGE_SSH" "$@" < <(feed) > >(exec tee >(exec sed -n '/^{/,$p' >&3)) # a greeting precedes the report
