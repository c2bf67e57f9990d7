#!/bin/bash
# submit: submit --wait job 'two words' '' '{x}' -n '$HOME'
# want: <two words><><{x}><-n><$HOME>
record
printf '<%s>' "$@"
