package leaks

import (
	"encoding/json"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/study"
)

const minKnown = 6

func (s *Scanner) rules() []rule {
	var rules []rule
	for _, what := range slices.Sorted(maps.Keys(s.Known)) {
		rules = append(rules, known(what, s.Known[what])...)
	}
	for _, name := range s.Variables {
		if len(name) >= 2 { // a keyword has three bytes
			rules = append(rules, pattern("the value of the secret "+name, regexp.QuoteMeta(name)+`=["']?([^\s"'\\]+)`, name+"=")...)
		}
	}
	return slices.Concat(rules, ownHome(s.Home), commonRules)
}

var commonRules = slices.Concat(
	// The header alone also occurs in programs that read keys.
	pattern(privateKey, `PRIVATE KEY(?: BLOCK)? ?-{4,5}(?:\\+[nr]|[\s"',#+]|[\w-]+: [^\n\\]*)*([A-Za-z0-9+/]{20,})`, "private key"),
	pattern(privateKey, `Private-Lines: \d+(?:\\+[nr]|\s)+([A-Za-z0-9+/]{20,})`, "private-lines"),
	pattern(privateKey, `(AGE-SECRET-KEY-1[A-Z0-9]{50,})`, "age-secret"),

	pattern("a Consort token", `(consort-join-[\w-]{40,})`, "consort-join-"),
	pattern("a GitHub token", `(gh._[A-Za-z0-9]{30,}|github_pat_\w{40,})`, "ghp_", "gho_", "ghu_", "ghs_", "ghr_", "github_pat_"),
	pattern("a GitLab token", `(gl[a-z]+-[\w-]{20,})`, "glpat-", "gldt-", "glrt-"),
	pattern("an AWS key", `(A[KS]IA[A-Z2-7]{16})(?:$|[^\w+/])`, "akia", "asia"),
	pattern("a Google key", `(AIza[\w-]{35}|ya29\.[\w-]{40,}|GOCSPX-[\w-]{28})(?:$|[^\w+/])`, "aiza", "ya29.", "gocspx-"),
	pattern("a Hugging Face token", `(hf_[A-Za-z0-9]{34,40})\b`, "hf_"),
	pattern("a PyPI token", `(pypi-Ag[\w-]{50,})`, "pypi-"),
	pattern("an npm token", `(npm_[A-Za-z0-9]{36})\b`, "npm_"),
	pattern("a Slack token", `(xox[a-z]-\d[\w-]{20,}|hooks\.slack\.com/services/\w+/\w+/\w{20,})`, "xox", "hooks.slack"),
	pattern("a Rubin Science Platform token", `(gt-[\w-]{22}\.[\w-]{22})`, "gt-"),
	pattern("an API key", `(sk-(?:ant|proj|svcacct)-[\w-]{30,}|sk-[A-Za-z0-9]{32,}|sk_live_\w{20,})`, "sk-", "sk_live_"),
	pattern("a webhook secret", `(whsec_[\w+/]{24,})`, "whsec_"),
	pattern("a JSON Web Token", `(eyJ[\w-]{8,}\.eyJ[\w-]{8,}(?:\.[\w-]{16,}|$))`, "eyj"),

	pattern("an Authorization header", `(?i)authorization[\\"'\] ]*[:=,][\\"' ]*(?:bearer|basic|token|apikey)[ :]+([\w.~+/=-]{6,})`, "authorization"),
	pattern(token, `Bearer[ :]([\w.~+/=-]{20,})`, "bearer"),
	pattern(password, `curl\b(?:[^\n|;]|\\\r?\n)*?[\s"'](?:-[a-zA-Z]*u|--user)[\\"',= ]*[\w.@$-]+:([^\s"'\\]+)`, "curl"),
	pattern(password, `(?:sshpass[\\"', ]+-p[\\"', ]*|mysql(?:dump)? (?:[^\n|;]* )?-p["']?)([^\s"'\\]+)`, "sshpass", "mysql"),
	pattern(password, `machine\s+\S+\s+login\s+\S+\s+password\s+([^\s"'\\]+)`, "machine"),
	pattern(password, `(?:auth ?= ?|login|HTTPBasicAuth)\(\\*["'][^"'\n]+["'], *\\*["']([^\s"'\\]+)`, "auth", "login(", "httpbasicauth"),

	pattern(password, `user\w*, *(?:pwd?|passw(?:or)?d) *= *\(?\\*["'][^"'\n]+["'], *\\*["']([^\s"'\\]+)`, "user"),
	pattern(token, `login\(\\*["']([0-9a-f]{32,})`, "login("),

	withKeywords(matchURL, "://", `:\/\/`),
	withKeywords(matchAssignment, "pass", "pwd", "_pw", "token", "secret", "key"),
	withKeywords(matchHome, "/home", "/users", `\users`),
)

func withKeywords(match func(hit) (what, value string), keywords ...string) (rules []rule) {
	for _, keyword := range keywords {
		rules = append(rules, rule{keyword, match})
	}
	return rules
}

// pattern returns rules for an expression that begins with one of the keywords. Its group is the secret.
func pattern(what, expression string, keywords ...string) []rule {
	compiled := lazyregexp.New(`^(?:` + expression + `)`)

	return withKeywords(func(h hit) (string, string) {
		if !h.beginsWord() {
			return "", ""
		}

		match := compiled.FindStringSubmatch(h.rest)
		if match == nil || what != privateKey && isPlaceholder(match[1]) {
			return "", ""
		}
		return what, match[1]
	}, keywords...)
}

// beginsWord reports whether the keyword is not the middle of a word. A single letter before it can be an escape, as
// in "\n", an option, as in "-I", or the length of a string in a binary file.
func (h hit) beginsWord() bool {
	n := len(h.before)
	return n < 2 || !isAlphanumeric(h.before[n-1]) || !isAlphanumeric(h.before[n-2])
}

func isAlphanumeric(c byte) bool {
	lower := c | 0x20
	isLetter := 'a' <= lower && lower <= 'z'
	return isLetter || '0' <= c && c <= '9'
}

func isInName(c byte) bool { return isAlphanumeric(c) || c == '_' || c == '-' }

// spellings returns a value as it is written in plain text, in JSON and in a URL.
func spellings(value string) []string {
	quoted, _ := json.Marshal(value) // cannot fail for a string
	escaped := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(value)
	return slices.Compact([]string{value, escaped, string(quoted[1 : len(quoted)-1]), url.QueryEscape(value)})
}

func known(what, value string) (rules []rule) {
	if len(value) < minKnown {
		return nil
	}

	for _, text := range spellings(value) {
		start := text[:min(len(text), reachAfter)]
		rules = append(rules, rule{start, func(h hit) (string, string) {
			if !strings.HasPrefix(h.rest, start) {
				return "", ""
			}
			return what, value
		}})
	}
	return rules
}

var urlEscapes = strings.NewReplacer(`\/`, "/", `\u0026`, "&", "&amp;", "&")

func matchURL(h hit) (what, value string) {
	address := upTo(h.rest, " \t\r\n\x00\"'`<>")
	if !strings.ContainsAny(address, "@=") {
		return "", ""
	}

	address = nameAtEnd(h.before) + upTo(urlEscapes.Replace(address), `\`)
	if !study.FileHasKeys([]byte(address)) {
		return "", ""
	}

	values, queries := study.Keys(address)
	for _, query := range queries {
		_, key, _ := strings.Cut(query, "=")
		values = append(values, key)
	}
	if u, err := url.Parse(address); err == nil && looksRandom(u.User.Username()) {
		values = append(values, u.User.Username())
	}

	for _, v := range values {
		if !isPlaceholder(v) {
			return keyInURL, v
		}
	}
	return "", ""
}

func upTo(text, ends string) string {
	if i := strings.IndexAny(text, ends); i >= 0 {
		return text[:i]
	}
	return text
}

func nameAtEnd(text string) string {
	start := len(text)
	for start > 0 && isInName(text[start-1]) {
		start--
	}
	return text[start:]
}

var (
	loginFiles = lazyregexp.New(`(?i)(?:^|[/\\])(?:[._]netrc|[\w.-]*pgpass|pgpass\.conf|\.git-credentials|\.htpasswd|\.?passwords?(?:\.txt)?|[\w-]*credentials\.txt)$`)
	keyFiles   = lazyregexp.New(`(?:^|[/\\])(?:id_(?:rsa|dsa|ecdsa|ed25519)(?:_\w+)?|x509up_u\d+)$|\.(?:p12|pfx|ppk|keytab)$`)
	tokenFiles = lazyregexp.New(`(?i)(?:^|[/\\._-])(?:token|secret|(?:dev|api)[_-]?key)(?:\.txt)?$`)
	// Consort's tokens have no prefix, so their form counts only where a file has nothing else.
	consortTokens = lazyregexp.New(`^\W*[A-Z2-7]{26}\s*$`)
	sourceNames   = lazyregexp.New(`(?i)\.(?:py[xi]?|ipynb|r|jl|[ch](?:pp|xx)?|cc|cu|f\d*|go|rs|java|js|ts|m|pro|pl|rb)$`)
)

// wholeFile says what secret a file is, judging by its name and its first bytes. It returns "" for other files.
func wholeFile(name, head string) string {
	switch {
	case strings.TrimSpace(head) == "":
		return ""
	case loginFiles.MatchString(name):
		return password
	case keyFiles.MatchString(name):
		return privateKey
	case consortTokens.MatchString(head):
		return "a Consort token"
	case tokenFiles.MatchString(name):
		return token
	}
	return ""
}
