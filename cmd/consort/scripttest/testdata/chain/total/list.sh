#!/bin/sh
(find in && grep -r . in) | sort >list
