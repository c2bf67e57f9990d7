#!/bin/sh
exec >answer.txt
if [ -L file ]; then printf 'link: '; fi
if [ -e file ]; then
	cat file
	chmod u+w file
	echo spoilt >file
	rm -f "$(readlink -f file)"
fi
if [ -d packed ]; then grep -r . packed | sort; fi
exit 0
