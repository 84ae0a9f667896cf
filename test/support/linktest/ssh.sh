#!/bin/bash
# Runs the real ssh, and reports the points of a request to the link of the test, which may drop there.
set -u
[[ ${!#} == *" agent" ]] || exec "$LINK_SSH" "$@"

# passes MOMENT [REQUEST] succeeds if the link stays up.
passes() { { echo "$$ $1 ${2:-}" >&3 && read -r up <&3 && "$up"; } 3<>"/dev/tcp/127.0.0.1/$LINK_PORT"; }

feed() {
	exec 2>/dev/null
	read -r request || return
	passes before "$request"
	printf '%s\n' "$request"
	{ sleep 0.02 && passes during; } >/dev/null & # any moment has to work
	exec cat
}

"$LINK_SSH" "$@" < <(feed)
code=$?
((code == 255)) || passes after || code=255 # the node has done all of it, but the answer is lost
exit "$code"
