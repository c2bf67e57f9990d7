# Reads a table of times and values as pandas, R, NumPy and spreadsheets save it, for any POSIX awk with LC_ALL=C.
# It sets n, t[], y[], time_name, value_name and notes. periodogram and fold have the same file.

function fail(message) {
	print message > error_file
	print message > "/dev/stderr"
	failed = 1
	exit 2
}

BEGIN {
	n = 0
	advice = "name two columns \"time\" and \"value\" in the first line"
	for (code = 1; code < 256; code++) byte_code[sprintf("%c", code)] = code
	kinds = split("\037\213:packed with gzip:PK\003:a zip file or a workbook:\320\317:a workbook:SIMPLE  =:a FITS file:" \
		"\211HDF:an HDF5 file:\223NUMPY:a NumPy array:PAR1:a Parquet file:<?xml:XML:<VOTABLE:XML:" \
		"\377\376:in UTF-16:\376\377:in UTF-16", kind, ":")
	split("\t:;:|:,: ", separators, ":")
}

NR == 1 {
	for (code = 1; code < kinds; code += 2)
		if (index($0, kind[code]) == 1) fail("the series is no plain text, but " kind[code + 1] "; save it as CSV")
	if (index($0, "\357\273\277") == 1) $0 = substr($0, 4)
}

{
	sub(/\r$/, "")
	pieces = split($0, piece, "\r") # old Macs end lines so
	if (pieces == 0) line_number++
	for (code = 1; code <= pieces; code++) read_line(piece[code])
}

END {
	if (failed) exit 2
	if (separator == "" && titles > 1) fail_line(title_line[2], title[2])
	if (may_be_index) fail("column " time_column " looks like an index, not like times; " advice)
	if (doubtful != "" && !has_decimal_comma && separator != ";")
		fail("the comma in " doubtful " can mark decimals or thousands; save the numbers with a decimal point")
	if (without_value) notes = notes "skipped rows without a value: " without_value "\n"
	printf "%s", notes
}

function read_line(line,    count, time, value) {
	line_number++
	if (line ~ "[\001-\010\016-\031]") fail("the series is no plain text; save it as CSV")
	gsub("\302\240", " ", line)
	gsub("\342\210\222", "-", line)
	if (line ~ /^[ \t]*#/) comment = line
	if (line ~ /^[ \t]*#/ || line ~ /^[ \t,;|"]*$/ || separator == "" && !find_layout(line)) return

	count = cells(line, separator, cell)
	while (count > columns && cell[count] == "") count--
	if (count > columns || count < columns && separator == " ")
		fail("line " line_number " of the series has " count " cells instead of " columns hint())
	time = cell[time_column]
	value = cell[value_column]
	if (is_missing(time) || is_missing(value)) {
		without_value++
		return
	}
	if (!is_number(time) || !is_number(value)) fail_line(line_number, line)
	if (time !~ /^[0-9]+$/) may_be_index = 0
	t[++n] = number(time)
	y[n] = number(value)
}

function hint() { return separator == "," ? "; a decimal comma needs quotes, or semicolons between the cells" : "" }

function fail_line(at, line,    wanted) {
	wanted = "a time as a number, such as a Julian date, and a value"
	if (has_thousands(line)) wanted = "numbers without a comma, point or blank between the thousands"
	fail("line " at " of the series is not two numbers: " plain(line, 60, 1) "; wanted: " wanted)
}

# has_thousands returns 1 if a cell of the line is a number like 2,209.2 or 2.209,2 or 1 234 567.
function has_thousands(line,    i, j, part) {
	for (i = 1; i <= 5; i++) {
		if (separator != "" && separators[i] != separator || cells(line, separators[i], part) < 2) continue
		for (j in part)
			if (part[j] ~ /^[-+]?[0-9][0-9]?[0-9]?([,. ][0-9][0-9][0-9])+([.,][0-9]*)?$/ && !is_number(part[j])) return 1
	}
	return 0
}

# find_layout returns 1 for the first row of data, and sets the separator and the columns. It collects earlier lines.
function find_layout(line,    i, count) {
	for (i = 1; i <= 5; i++) {
		count = cells(line, separators[i], cell)
		if (count < 2) continue
		find_names(separators[i], count, line)
		if (!titles && line ~ /^0[\t;|, ]1([\t;|, ]2)?([\t;|, ][3-9])*$/) break # pandas numbers columns without names
		choose_columns(count)
		if (is_number(cell[time_column]) && (is_number(cell[value_column]) || is_missing(cell[value_column])) ||
			name_line && is_missing(cell[time_column]) && is_number(cell[value_column])) {
			separator = separators[i]
			describe_layout(count)
			return 1
		}
	}
	if (titles == 10) fail_line(title_line[2], title[2])
	if (i > 5 && line ~ /^[ \t"]*[-+.]?[0-9]/) fail_line(line_number, line)
	title[++titles] = line
	title_line[titles] = line_number
	return 0
}

# find_names fills name[] from the first earlier line that has a name for each cell, or else from the last comment.
function find_names(mark, count, line,    i, found, text) {
	columns = count
	for (i = 1; i <= titles; i++) {
		text = title[i]
		# R and pandas write no name above their index. After a comma, one more cell can also be a decimal comma.
		if (count > 2 && cells(text, mark, name) == count - 1 && (mark != "," || line ~ /^("|[01],)/)) text = "\"\"" mark text
		found = cells(text, mark, name)
		while (found > count && name[found] == "") found--
		if (found >= 2 && name[2] != "" && (found == count || mark == "," && found < count)) {
			name_line = title_line[i]
			columns = found
			return
		}
	}
	name_line = 0
	text = comment
	sub(/^[ \t]*#+[ \t]*/, "", text)
	if (cells(text, mark, name) != count || is_number(name[1])) for (i = 1; i <= count; i++) name[i] = "?"
}

# choose_columns takes the first columns that are named like a time and like a value. Without such names, it takes the
# first column that is no index, and the next one that is neither a time nor an error.
function choose_columns(count,    i) {
	for (time_column = 1; time_column < count - 1 && is_index(time_column); time_column++) ;
	is_named = is_guess = 0
	for (i = count; i >= 1; i--) {
		if (is_time(i) && !is_error(i) && is_number(cell[i])) {
			time_column = i
			is_named = 1
		}
	}
	for (value_column = 1; value_column <= count; value_column++)
		if (value_column != time_column && is_value(value_column) && !is_error(value_column)) return
	for (value_column = time_column + 1; value_column <= count; value_column++)
		if (count == 2 || !is_time(value_column) && !is_error(value_column)) return
	value_column = time_column > 1 ? time_column - 1 : 2
	is_guess = count > 2
}

function is_time(column) {
	return tolower(name[column]) ~ /^(t|years?|date|days?|epoch)([^a-z]|$)|(^|[^a-z])(times?|[a-z]*jd)([^a-z]|$)/
}

function is_value(column) {
	return tolower(name[column]) ~ /(^|[^a-z])([a-z]?(flux|mag)|magnitude|rate|counts|rv|value|intensity)([^a-z]|$)/
}

function is_error(column) { return tolower(name[column]) ~ /^e_|err|sigma|uncert|bkg|zp|lim/ }

function is_index(column) {
	return tolower(name[column]) ~ /^(unnamed: [0-9]+|index|\.\.\.1)?$/ && cell[column] !~ /^[-+]?[0-9]*[.,][0-9]+$/
}

function describe_layout(count,    i) {
	if (time_column > 1 && !is_named && is_number(cell[1]) && cell[1] + 0 > 1)
		fail("the first column has no name, and can be an index or the time; " advice)
	if (is_guess) fail("no column after the time looks like the values; " advice)
	may_be_index = count > 2 && !is_named && cell[time_column] ~ /^[01]$/
	time_name = name[time_column] ~ /^([?]|[0-9]+)?$/ ? "time" : plain(name[time_column], 40)
	value_name = name[value_column] ~ /^([?]|[0-9]+)?$/ ? "value" : plain(name[value_column], 40)
	if (name_line && name[1] == "0") notes = notes "took line " name_line " for the numbers of the columns\n"
	if (count > 2)
		notes = notes "used columns " time_column " (" time_name ") and " value_column " (" value_name ") of " count "\n"
	for (i = 1; i <= titles; i++)
		if (title_line[i] != name_line) notes = notes "skipped line " title_line[i] ": " plain(title[i], 60, 1) "\n"
}

# cells splits a line, but not inside quotes, and returns the number of cells.
function cells(line, mark, into,    parts, part, i, count, is_open, copy) {
	split("", into)
	parts = split(line, part, mark == " " ? " " : "[" mark "]")
	for (i = 1; i <= parts; i++) {
		if (is_open) into[count] = into[count] mark part[i]
		else into[++count] = part[i]
		copy = part[i]
		if (gsub(/"/, "", copy) % 2) is_open = !is_open
	}
	for (i = 1; i <= count; i++) gsub(/^[ \t"]+|[ \t"]+$/, "", into[i])
	return count + 0
}

function is_number(s) { return s ~ /^[-+]?([0-9]+[.,]?[0-9]*|[.,][0-9]+)([eEdD][-+]?[0-9]+)?$/ }

function is_missing(s) { return tolower(s) ~ /^(-?nan|na|<na>|#?n\/a|nat|null|none|--?|\.|indef|masked|missing)?$/ }

function number(s) {
	if (s ~ /^[-+]?[1-9][0-9]?[0-9]?,[0-9][0-9][0-9]$/) {
		if (doubtful == "") doubtful = s " (line " line_number ")"
	} else if (s ~ /,/) has_decimal_comma = 1
	sub(/,/, ".", s)
	sub(/[dD]/, "e", s)
	return s + 0
}

# plain returns at most so many characters of a text, in UTF-8. It reads other bytes as Latin-1. The text is safe for
# CSV, unless it is a quotation, which keeps its commas, quotes and tabs.
function plain(s, limit, is_quotation,    out, code, size, i) {
	for (out = ""; s != "" && limit-- > 0; s = substr(s, size + 1)) {
		code = byte_code[substr(s, 1, 1)] + 0
		size = code >= 245 || code < 194 ? 1 : code >= 240 ? 4 : code >= 224 ? 3 : 2
		for (i = 2; i <= size; i++) if (int(byte_code[substr(s, i, 1)] / 64) != 2) size = 1
		if (code == 9 || code == 34 || code == 44) out = out (is_quotation ? substr(s, 1, 1) : " ")
		else if (size > 1 || code >= 32 && code < 127) out = out substr(s, 1, size)
		else if (code >= 160) out = out sprintf("%c%c", 192 + int(code / 64), 128 + code % 64)
		else out = out " "
	}
	return out
}

function xml(s) {
	gsub(/&/, "\\&amp;", s)
	gsub(/</, "\\&lt;", s)
	gsub(/>/, "\\&gt;", s)
	return s
}
