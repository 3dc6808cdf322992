# Measures the suites of .ci/run and test/run, which source this file and set SUITE_TIMES to the name of a file.

# timed runs a command, and adds a line with its times to that file, even if it fails.
timed() { # name, command
	local TIMEFORMAT="%R %U %S $1" status=0
	{ time "${@:2}" 2>&3 3>&- || status=$?; } 3>&2 2>>"$SUITE_TIMES"
	[ $status -eq 0 ] || echo "== $1 has failed" >&2
	return $status
}

print_times() {
	awk 'BEGIN { print "== times\n real s   CPU s  suite" } { printf "%7.0f %7.0f  %s\n", $1, $2 + $3, $4 }' "$SUITE_TIMES"
}
