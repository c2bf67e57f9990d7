#!/bin/sh -e
sed '/^#/d' model.par >chain.out
echo dump >restart.out
