#!/bin/sh -e
mkdir ~/.tool
echo saved >~/.tool/settings
