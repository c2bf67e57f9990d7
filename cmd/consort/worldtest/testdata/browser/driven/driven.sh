#!/bin/sh
# Writes a report that tries to run a script and to reach the server, a spectrum, and pictures.
set -eu

mkdir pictures
for size in 10 20 30; do
	echo "<svg xmlns='http://www.w3.org/2000/svg' width='80' height='60'><circle cx='40' cy='30' r='$size'/></svg>" \
		>"pictures/$size.svg"
done
cat >report.html <<END
<!doctype html><html lang="en"><title>Report</title><style>h1 { color: rgb(0, 128, 0) }</style>
<h1>Report</h1><pre>$(cat model)</pre><img src="pictures/10.svg" alt="circle">
<script>document.querySelector("h1").textContent = "A script has run"</script>
<style>body { background: url(/jobs?from-the-report) }</style>
<img src="/jobs?from-the-report" alt=""><iframe src="/jobs?from-the-report" title="jobs"></iframe>
<meta http-equiv="refresh" content="0;url=/jobs?from-the-report">
END
awk 'BEGIN { print "wavelength,flux"; for (i = 0; i < 200; i++) print 400 + i "," 1 + exp(-(i - 90) ^ 2 / 20) }' \
	>spectrum.csv
