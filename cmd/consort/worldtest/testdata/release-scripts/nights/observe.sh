#!/bin/sh
# Until the file ~/dawn exists, a cloudy night fails and a long night waits.
echo "$1" >>~/observed
case $1 in
cloudy) [ -e ~/dawn ] || exit 1 ;;
long*) while [ -e ~/observed ] && [ ! -e ~/dawn ]; do sleep 0.5; done ;;
esac
echo "$1" >out.txt
