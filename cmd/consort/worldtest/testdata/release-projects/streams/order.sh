#!/bin/sh -e
sort
