timeout=timeout # the shell of a static BusyBox has its own timeout, which ends only the first process
[ ! -x /usr/bin/timeout ] || timeout=/usr/bin/timeout

# report N COMMAND: writes the output of a command that reports a version to the file report-N, and creates report-N.ok
# if the command succeeds. Only 4 KiB are kept. The rest is read as well, because the command could not end otherwise.
report() {
	file=$dir/report-$1
	shift
	{
		"$timeout" -k 1 @SECONDS@ env -i --@ENVIRONMENT@ "$@" </dev/null 2>&1 && : >"$file.ok"
	} | "$timeout" -k 2 @SECONDS@ sh -c 'head -c 4096; exec cat >/dev/null' >"$file"
}
@CALLS@wait

