# The code gets those variables of the batch system that describe what the job has.
for name in $(awk 'BEGIN { for (name in ENVIRON) if (name ~ /^[A-Za-z_][A-Za-z0-9_]*$/) print name }'); do
	case $name in
	@HIDDEN@) ;;
	@VISIBLE@) eval "set -- \"\$@\" \"$name=\$$name\"" ;;
	esac
done

