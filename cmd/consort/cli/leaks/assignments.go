package leaks

import (
	"slices"
	"strings"
	"unicode/utf8"

	"consort/shared/lazyregexp"
)

// The end of a name says what its value is: "password_file" and "token_count" are no secrets.
var (
	passwordNames = lazyregexp.New(`(?i)(?:passw(?:or)?d|passphrase|(?:db|ftp|sql|smtp|mail|user|login|ssh|jobs)[_-]?(?:pass|pwd?))\d?$`)
	tokenNames    = lazyregexp.New(`(?i)(?:token|secret|(?:api|access|secret|private|dev|auth|account|licen[sc]e)[_-]?key)\d?$`)
	// These names also have harmless meanings, as in "SORT_KEY" and "first_pass".
	vagueNames = lazyregexp.New(`_KEY$|(?i:(?:^|[_-])(?:pass|pwd))$`)
	// These are known to be harmless.
	publicNames   = lazyregexp.New(`(?i)pub(?:lic)?_?key|gpg_key|cache_key|(?:^|-)no-|(?:ask|page|next)[_-]?(?:token|password)`)
	variableNames = lazyregexp.New(`^[A-Z][A-Z\d]*(?:_[A-Z\d]+)+$`)

	placeholders = lazyregexp.New(`(?i)^(?:[$%<{\[(@*-]|/[a-z]+\d*(?:/|$)|[~.]+/|\w+://|ed25519:|crossref\.|sha256:)|\$[{(]|\{\w*\}|` +
		`x{4}|\*{3}|\.{3}|…|^(?:your|insert|enter|replace|paste)|[ _-]here$|example|placeholder|redacted|change_?me|` +
		`^(?:(?:my|the|a|api|access)[ _-]?)?(?:pass(?:w(?:or)?d)?|pwd?|token|secret)\W*$|` +
		`^(?:none|null|nil|true|false|yes|no|str|string|bytes|bool|int|optional|required|hidden|todo|tbd|dummy|x+|0x[\da-f]{1,8}|write|read|\W*)$`)
	references = lazyregexp.New(`^[A-Za-z_]+(?:\.[A-Za-z_]+)+$|^(?:[a-z]+_)+(?:pw|pwd|pass|password|passwd|token|secret|key)$`)
	longWords  = lazyregexp.New(`[A-Za-z0-9+]{16,}|[0-9a-f]{4}-[0-9a-f]{12}`)
)

// What can stand between a name and its value.
var (
	operators = lazyregexp.New(`^["']?\]?(?:: *str)?[ \t]*(?::=|=>|<-|=|:)[ \t]*|^",\s*"values?":[\s\[]*`)
	arguments = lazyregexp.New(`^["'],\s*|^ +`)
)

// The group of these patterns is the value.
var (
	quotedValues  = lazyregexp.New(`^[rbuf]?(?:"{1,3}([^"\n]*)"|'{1,3}([^'\n]*)')`)
	bareValues    = lazyregexp.New("^([^\\s\\x00\"'`=:<(\\[,;)][^\\s\\x00\"'`<(\\[,;)]*)")
	elementValues = lazyregexp.New(`^>([^<\s]+)</`)
	pickledValues = lazyregexp.New(`(?s)^(?:\x{fffd}{2}.|q.X.\x00{3}|\np\d+\nV)([!-~]+?)(?:\x{fffd}|q[\x00-\x1f]|\np)`)

	lineEnds = lazyregexp.New(`^[ \t]*(?:$|[\r\n\x00#"'<]|, *\w+: )`)
)

// escapes undoes the quoting of a source or a command in JSON, in HTML and in a shell.
var escapes = strings.NewReplacer(`'\\''`, `'`, `'\''`, `'`, `\\\"`, `"`, `\"`, `"`, `\n`, "\n", `\r`, "\r", `\t`, "\t",
	`\u003c`, "<", `\u003e`, ">", `\u0026`, "&", "&lt;", "<", "&#34;", `"`, "&quot;", `"`, "&#39;", "'", "\u00a0", " ")

// IsSecretVariable reports whether an environment variable looks like a secret, by its name or by its value.
func IsSecretVariable(name, value string) bool {
	if classify(name, value) != "" {
		return true
	}

	found, _ := new(Scanner).Scan("", strings.NewReader(value)) // reading a string cannot fail
	return slices.ContainsFunc(found, func(f Finding) bool { return f.IsSecret })
}

func matchAssignment(h hit) (what, value string) {
	end := 0
	for end < len(h.rest) && isInName(h.rest[end]) {
		end++
	}
	if strings.HasPrefix(h.rest[min(end+1, len(h.rest)):], "X") && h.rest[end-1] == 'q' { // an opcode of a pickle
		end--
	}

	start := nameAtEnd(h.before)
	name := start + h.rest[:end]
	if !isSecretName(name) {
		return "", ""
	}

	before := strings.TrimSuffix(h.before, start)
	value = assignedValue(name, hit{before, escapes.Replace(h.rest[end:]), h.isCode})
	what = classify(name, value)
	if what == "" {
		return "", ""
	}
	if variableNames.MatchString(name) {
		what += " (" + name + ")"
	}
	return what, value
}

func isSecretName(name string) bool {
	matches := passwordNames.MatchString(name) || tokenNames.MatchString(name) || vagueNames.MatchString(name)
	return matches && !publicNames.MatchString(name)
}

// assignedValue returns the literal value that a name is given, or "". The hit has the text on both sides of the name.
func assignedValue(name string, h hit) string {
	if operator := operators.FindString(h.rest); operator != "" {
		return valueAfterOperator(name, operator, h)
	}

	separator := arguments.FindString(h.rest)
	if separator == "" {
		return group(elementValues, h.rest) + group(pickledValues, h.rest)
	}

	text := h.rest[len(separator):]
	value := group(quotedValues, text)
	if strings.HasPrefix(name, "--") || strings.HasSuffix(h.before, "setenv ") {
		bare := group(bareValues, text)
		isUsage := strings.EqualFold(bare, name[2:]) || len(separator) > 1
		if value == "" && !isUsage {
			return bare
		}
		return value
	}

	if looksRandom(value) || variableNames.MatchString(name) && isMixed(value) { // as in getenv("TOKEN", "…")
		return value
	}
	return ""
}

func valueAfterOperator(name, operator string, h hit) string {
	text := h.rest[len(operator):]
	if value := strings.TrimSpace(group(quotedValues, text)); value != "" {
		// In input("Password: ") the quote ends a string, and does not begin one.
		if strings.ContainsAny(value[:1], "),;+]}") {
			return ""
		}
		return value
	}

	value := group(bareValues, text)
	after := text[len(value):]
	if operator == "=" {
		value = upTo(value, "&")
	}

	isCall := strings.HasPrefix(after, "(") || strings.HasPrefix(after, "[")
	isForShell := operator == "=" && (name == strings.ToUpper(name) || strings.HasPrefix(name, "--"))
	isInList := operator == "=" && strings.IndexAny(after, " ;") == 0

	switch {
	case isCall || references.MatchString(value):
		return ""
	case isForShell || looksRandom(value):
		return value
	case !h.isCode && (isInList || lineEnds.MatchString(after)):
		return value
	}
	return ""
}

// group returns the one group of a pattern that has matched, or "".
func group(pattern *lazyregexp.Regexp, text string) string {
	match := pattern.FindStringSubmatch(text)
	if match == nil {
		return ""
	}
	return strings.Join(match[1:], "")
}

// classify says what secret a named value is, or returns "".
func classify(name, value string) string {
	namesVariable := variableNames.MatchString(value) && isSecretName(value) || strings.HasSuffix(name, value)
	if !isSecretName(name) || isPlaceholder(value) || namesVariable {
		return ""
	}

	switch {
	case passwordNames.MatchString(name):
		if strings.Contains(strings.ToLower(value), " password") { // a prompt or a description
			return ""
		}
		return password
	case strings.ContainsAny(value, " {") || !utf8.ValidString(value):
		return ""
	case looksRandom(value):
		return token
	case tokenNames.MatchString(name):
		// Parsers have tokens too, which are short words.
		if variableNames.MatchString(name) && len(value) >= 3 {
			return token
		}
		if len(value) >= 12 || isMixed(value) {
			return token
		}
	case !strings.HasSuffix(name, "_KEY") && isMixed(value) && !strings.ContainsAny(value, `/\.`):
		return password
	}
	return ""
}

func isPlaceholder(value string) bool { return placeholders.MatchString(value) }

func isMixed(value string) bool {
	hasLetter := strings.ToLower(value) != strings.ToUpper(value)
	return len(value) >= minKnown && hasLetter && strings.ContainsAny(value, "0123456789")
}

func looksRandom(value string) bool { return isMixed(longWords.FindString(value)) }
