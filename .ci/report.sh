# shellcheck shell=bash disable=SC2154 # .ci/run sets the variables
# Collects what failed and what was skipped, and decides the result of .ci/run.

touch "$logs/times" "$logs/ended" "$logs/skipped" "$logs/causes"
failed=()
try() { "$@" || failed+=("$*"); }
skip() { echo "$1" >>"$logs/skipped"; }

# report NAME: prints what passed in a log of `go test -v`, and the output of what failed.
report() {
	local log=$logs/$1
	grep -E '^ok' "$log" || true
	grep -E '^(ok|--- (PASS|FAIL)|FAIL.+[0-9]s$)' "$log" | sed "s/^/$1 /" >>"$logs/ended" || true
	if [ -e "$log.failed" ]; then
		# Parallel tests write by turns, so this collects the lines of each test that failed or hung.
		# The summary repeats the first lines, because logs of nodes often bury the cause.
		awk -v causes="$logs/causes" '/^=== / { split($3, name, "/") } /^ / { lines[name[1]] = lines[name[1]] $0 "\n" }
			function show(test, title,  count, line, i) {
				print lines[test] title
				print title >>causes
				count = split(lines[test], line, "\n")
				for (i = 1; i < count && i <= 30; i++) print line[i] >>causes
			}
			/^--- FAIL/ { show($3, $0) } /^--- / { delete lines[$3]; name[1] = "" }
			/^(panic|fatal error):/ { print >>causes }
			END { for (test in lines) if (test != "") show(test, "--- UNFINISHED: " test) }' "$log"
		grep -E -m 10 -A 60 '^(panic|fatal error):|^# |^WARNING: DATA RACE' "$log" || true
		grep -E '^FAIL|^ *--- FAIL' "$log" || tail "$log"
		failed+=("$1")
	fi
	skipped_tests "$log" >>"$logs/skipped"
}

# skipped_tests LOG: prints "TEST: REASON" for each test that skipped itself, or that left out a part
# and logged NOT TESTED. The reason is the test's last message. A test that waits for one of our
# tiers is not listed, since another step or a longer run has it.
skipped_tests() {
	awk -v waits="^set LP2P_TEST=(${tiers// /|}|long|release)[ ,]" '
		/^ *=== / { test = $3 }
		/^ *=== RUN/ { reason[test] = "" }
		sub(/^ +[^ ]+\.go:[0-9]+: /, "") {
			reason[test] = $0
			if (/^NOT TESTED/) print test ": " $0
			next
		}
		/^ *--- SKIP/ && reason[$3] !~ waits { print $3 ": " reason[$3] }' "$1"
}

# conclude prints the summary, and fails if anything has failed. With CI=true, that includes each
# skip that .ci/skips does not allow.
conclude() {
	local line
	awk '{ printf "%5ds step %s, with %ds of processor time\n", $1, $4, $2 + $3 }' "$logs/times"
	awk '$2 != "---" && $4 + 0 >= 10 { printf "%5ds %s %s\n", $4, $1, $3 }' "$logs/ended" | sort -rn
	awk -F '[ (]+' '$2 == "---" && $5 + 0 >= 30 { printf "%5ds %s %s\n", $5, $1, $4 }' "$logs/ended" | sort -rn
	while read -r line; do
		echo "SKIPPED $line"
		if [ "${CI:-}" = true ] && ! grep -qxE -f <(grep '^[^#]' .ci/skips) <<<"$line"; then
			failed+=("a skip that .ci/skips does not allow: $line")
		fi
	done < <(sort -u "$logs/skipped")
	cat "$logs/causes"
	for line in "${failed[@]+"${failed[@]}"}"; do echo "FAILED $line"; done
	[ ${#failed[@]} = 0 ]
}
