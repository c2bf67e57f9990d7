# Reads the lines "star FIELD X Y MAGNITUDE" and "source FIELD X Y". Prints the completeness in bins of magnitude, and
# writes limits.json.

function floor(v) { return int(v) - (v < int(v)) }

# isFound reports whether a source of its field is near the star i.
function isFound(i,    k) {
	for (k = 1; k <= sources[field[i]]; k++)
		if ((sourceX[field[i], k] - x[i]) ^ 2 + (sourceY[field[i], k] - y[i]) ^ 2 <= radius ^ 2)
			return 1
	return 0
}

# limit returns the magnitude at which the curve falls below a fraction for the last time.
function limit(wanted,    n, part, at) {
	at = "null"
	for (n = 2; n <= points; n++)
		if (fraction[n - 1] >= wanted && fraction[n] < wanted) {
			part = (fraction[n - 1] - wanted) / (fraction[n - 1] - fraction[n])
			at = sprintf("%.2f", centre[n - 1] + part * (centre[n] - centre[n - 1]))
		}
	return at
}

$1 == "star" { stars++; field[stars] = $2; x[stars] = $3; y[stars] = $4; magnitude[stars] = $5 }
$1 == "source" { k = ++sources[$2]; sourceX[$2, k] = $3; sourceY[$2, k] = $4 }

END {
	for (i = 1; i <= stars; i++) {
		b = floor(magnitude[i] / bin)
		if (i == 1 || b < first) first = b
		if (i == 1 || b > last) last = b
		put[b]++
		found[b] += isFound(i)
	}

	print "magnitude,stars,found,completeness,completeness_err"
	for (b = first; b <= last; b++) {
		if (!put[b]) continue
		centre[++points] = (b + 0.5) * bin
		f = fraction[points] = found[b] / put[b]
		printf "%.3f,%d,%d,%.3f,%.3f\n", centre[points], put[b], found[b], f, sqrt(f * (1 - f) / put[b])
	}
	printf "{\"fields\": %d, \"stars\": %d, \"m90\": %s, \"m50\": %s}\n",
		fields, stars, limit(0.9), limit(0.5) >"limits.json"
}
