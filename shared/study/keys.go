package study

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/prov"
)

// A text does not tell where a URL begins or ends: a URL can have blanks and quotes, and a command can put one together
// from parts. So these patterns look only at what is next to a key. A shell writes a quote within quotes as '\”.
var (
	queryNames = lazyregexp.New(`(?:[?&;#]|\\u0026|%3[Ff]|%26)([\w.%\[\]-]+?)(?:\\*=|%3[Dd])`)
	// JDBC puts braces around a value with a semicolon.
	queryValue = lazyregexp.New(`^(?:Bearer )?(?:\{(?:[^}\n]|\}\})*[}…]|'\\''|['"]+[\w{]|\\*[^\s"'<>\\&;#])+`)
	// The "?" of "a?b:c" begins no query.
	urlSigns     = lazyregexp.New(`://|\?[^\s:=;#]*[=;#]`)
	plainQueries = lazyregexp.New(`://[^\s"'<>?]*\?[^\s"'<>]*`)

	// The groups are the scheme, the login, and the sign of a container image.
	logins = []*lazyregexp.Regexp{
		// After a colon, anything but a port begins a password. "$PORT" and "{port}" are ports if a path follows.
		lazyregexp.New(`(\w*)://([^\s"<>/?#]*|[^\s"/:?\[]*:\d*` +
			`(?:[^\d\s"'/?,{$](?:[^\s"]*|[^\n"/@]*)|[',{$](?:[^\s"/?]*|[^\s"/=]*)))@(sha256:)?`),
		lazyregexp.New(`(\w*):\\+/\\+/([^\s"<>/?]*)@(sha256:)?`), // in JSON
		lazyregexp.New(`(?i)(\w*)%3A(?:%2F%2F|//)((?:[^\s"<>/?&%]|%[^23\s]|%[23][0-9A-E])*)%40(sha256%3A)?`),
	}
	oracleLogins = lazyregexp.New(`jdbc:oracle:\w+:([^\s/@:]+/(?:"[^\s"]*"|[^\s@])+@)`)
	loginParts   = lazyregexp.New(`(?:[:/]|%3[Aa])(.*)(?:@|%40)$`)
	// Without a scheme, only the host and the slash distinguish a login from a version, as in "debian:12@sha256:ab".
	bareLogins   = lazyregexp.New(`(?:^|[\s'"=])([\w.-]+:[^\s'"/@]+@)(?:[A-Za-z{][\w.{}-]*|\d+(?:\.\d+){3})(?::\d+)?/`)
	packageNames = lazyregexp.New(`^\W?(?:npm|jsr):|@(?:latest|next|stable|main|v\d+(?:\.\d+)*)/`)
	// With these schemes, a user name without a password can be a token.
	tokenSchemes = lazyregexp.New(`(?i)http|ftp|dav|s3`)

	// A row is named after its values, with "_" for the characters that the name of a file cannot have. Of an
	// "@" or a "?", only a "~" with a hash remains, so any such name may have a key. The schemes are listed because
	// "mag < 20" gives "___" too. A new row with a key that these patterns miss is named with KeyTag.
	namesAfterURLs = lazyregexp.New(`(?i)(?:https?|s?ftps?|s3|davs?|postgres(?:ql)?|mysql|mariadb|mssql|sqlserver|` +
		`oracle|mongodb|rediss?|amqps?|smb|rsync|irods)(?:\+[a-z0-9]+)?___[^\s"'<>\\/]*~[^\s"'<>\\/]*|` + KeyTag + `~[0-9a-f]{8}`)
	namesWithHash = lazyregexp.New(`_[^\s"'<>\\/]*~[0-9a-f]{8}`)
	namesInRows   = lazyregexp.New(`_([^=]+)=+`)
)

// KeyTag, with a hash, stands for a value of KeyColumns in the name of a row.
const KeyTag = "key"

// WithoutKeys removes passwords and keys from all URLs in a text, and the names of rows that were made of such URLs.
func WithoutKeys(text string) string {
	text = cut(text, findLogins(text))
	text = cut(text, findQueryKeys(text))
	if !strings.Contains(text, "~") {
		return text
	}

	text = namesAfterURLs.ReplaceAllString(text, "hidden")
	return namesWithHash.ReplaceAllStringFunc(text, func(name string) string {
		for _, match := range namesInRows.FindAllStringSubmatch(name, -1) {
			if strings.HasSuffix(match[0], "==") || strings.HasSuffix(match[0], "_=") { // "sig==3" or "sig>=3"
				continue
			}
			for rest := match[1]; rest != ""; _, rest, _ = strings.Cut(rest, "_") { // any "_" may have been the "?"
				if prov.GrantsAccess(rest) {
					return "_hidden"
				}
			}
		}
		return name
	})
}

// Keys returns the passwords in a text, and the query parameters with keys, each as "?name=value".
func Keys(text string) (passwords, queries []string) {
	found := findLogins(text)
	for _, login := range found {
		if parts := loginParts.FindStringSubmatch(text[login.start:login.end]); parts != nil {
			passwords = append(passwords, parts[1])
		}
	}

	text = cut(text, found)
	for _, key := range findQueryKeys(text) {
		value := text[key.start:key.end]
		queries = append(queries, "?"+key.name+"="+value)
		if strings.ContainsAny(value, ";&#") { // a query would end there
			passwords = append(passwords, strings.Trim(value, "{}"))
		}
	}
	return passwords, queries
}

// A span is a part of a text. If the part is the value of a parameter, the span has the parameter's name.
type span struct {
	start, end int
	name       string
}

func (s span) overlaps(other span) bool { return max(s.start, other.start) < min(s.end, other.end) }

// cut removes spans, which are sorted by their starts.
func cut(text string, spans []span) string {
	var public strings.Builder
	done := 0
	for _, s := range spans {
		public.WriteString(text[done:max(done, s.start)])
		done = max(done, s.end)
	}
	return public.String() + text[done:]
}

// findLogins finds each "user:password@".
func findLogins(text string) (found []span) {
	if !strings.Contains(text, "%40") && (!strings.Contains(text, ":") || !strings.Contains(text, "@")) {
		return nil
	}

	for _, pattern := range logins {
		for _, at := range pattern.FindAllStringSubmatchIndex(text, -1) {
			scheme, login, isImage := text[at[2]:at[3]], text[at[4]:at[5]], at[6] >= 0
			isProperty := strings.HasSuffix(text[:at[3]], "jdbc:sqlserver") // as in "host:1433;password=a@b"
			if isImage || isProperty || login == "anonymous" {
				continue
			}

			if loginParts.MatchString(login+"@") || tokenSchemes.MatchString(scheme) {
				found = append(found, span{start: at[4], end: at[1]})
			}
		}
	}
	for _, at := range bareLogins.FindAllStringSubmatchIndex(text, -1) {
		if !packageNames.MatchString(text[at[0]:at[1]]) {
			found = append(found, span{start: at[2], end: at[3]})
		}
	}
	for _, at := range oracleLogins.FindAllStringSubmatchIndex(text, -1) {
		found = append(found, span{start: at[2], end: at[3]})
	}

	slices.SortFunc(found, func(a, b span) int { return a.start - b.start })
	return found
}

func findQueryKeys(text string) (found []span) {
	if !strings.ContainsAny(text, `?&#;%\`) {
		return nil
	}

	offset := 0
	for line := range strings.Lines(text) {
		beforeURL := urlSigns.Split(line, 2)[0]
		queries := plainQueries.FindAllStringIndex(line, -1)

		done := 0
		for _, at := range queryNames.FindAllStringSubmatchIndex(line, -1) {
			start, end, name := at[0], at[1], line[at[2]:at[3]]
			for len(queries) > 0 && queries[0][1] <= start {
				queries = queries[1:]
			}
			isInQuery := len(queries) > 0 && queries[0][0] < start
			isComparison := !isInQuery && strings.HasPrefix(line[end:], "=")

			followsAnd := strings.HasSuffix(line[:at[2]], "&&") || strings.HasSuffix(line[:at[2]], `\u0026\u0026`)
			isCode := start < len(beforeURL) && (followsAnd || line[start] == ';' || line[start] == '#') // "a=1;key=2"
			if start < done || isCode || isComparison || !prov.GrantsAccess(name) {
				continue
			}

			done = end + len(queryValue.FindString(line[end:]))
			found = append(found, span{offset + end, offset + done, name})
		}
		offset += len(line)
	}
	return found
}

// HasKeys reports whether WithoutKeys changes a text.
func HasKeys(text string) bool { return WithoutKeys(text) != text }

// MaxSearchedFile is the size up to which a file is worth reading for FileHasKeys.
const MaxSearchedFile = 16 << 20

// loginsFromVariables matches the way in which a requirements.txt avoids having a password.
var loginsFromVariables = lazyregexp.New(`(://)(?:[^\s/:@]*:)?\$\{\w+\}@|([?&])\w+=\$\{\w+\}`)

// FileHasKeys reports whether a text file has a complete URL with a key.
func FileHasKeys(content []byte) bool {
	if bytes.IndexByte(content, 0) >= 0 {
		return false
	}
	for line := range bytes.Lines(content) {
		if bytes.Contains(line, []byte("://")) && HasKeys(loginsFromVariables.ReplaceAllString(string(line), "$1$2")) {
			return true
		}
	}
	return false
}

// cutURLs matches the end of a text that was shortened before the "@" of a URL, or before the "~" of a row's name.
var cutURLs = lazyregexp.New(`(\w+(:\\*/\\*/|___|(?i:%3A(%2F%2F|//)))[^\s/]*(:[^/]*)?|jdbc:oracle:[^\s@]*)…$`)

// TitleWithoutKeys is WithoutKeys for a title or a label, which may have been shortened in the middle of a password.
func TitleWithoutKeys(text string) string {
	if strings.HasSuffix(text, "…") {
		text = cutURLs.ReplaceAllString(text, "…")
	}
	return WithoutKeys(text)
}

// RowWithoutKeys returns the name of the row with an index, or its number if the name may have a key.
func RowWithoutKeys(name string, index int) string {
	if !HasKeys(name) {
		return name
	}
	return HiddenRow(index)
}

// HiddenRow returns what readers see for a row whose name may have a key.
func HiddenRow(index int) string { return "hidden-" + strconv.Itoa(index+1) }

// ScriptHasKeys reports whether a definition is that of a script with a key in a URL of its command or its variables.
func ScriptHasKeys(d *definition.Definition) bool {
	return d.Script != nil && (HasKeys(d.Script.Line) || slices.ContainsFunc(d.Run.Texts(), HasKeys))
}

// ScriptWithoutKeys returns a definition to show, not to run. It is d itself unless ScriptHasKeys.
func ScriptWithoutKeys(d *definition.Definition) *definition.Definition {
	if !ScriptHasKeys(d) {
		return d
	}

	script := *d.Script
	script.Line = TitleWithoutKeys(script.Line)

	shown := *d
	shown.Script = &script
	shown.Title = TitleWithoutKeys(d.Title)
	shown.Run.Command = nil
	shown.Run.Environment = nil
	return &shown
}

// KeyColumns returns the parameters of a script that fill the place of a key in every row, like t in "?token={t}".
func KeyColumns(d *definition.Definition) []string {
	return columnsInKeys(d, func(name string) string { return "{param." + name + "}" })
}

// KeyColumnsOfRow adds to KeyColumns the parameters whose values show a key only in the filled-in command, like
// q = "token=abc" in "URL?{q}". WithoutKeys is enough for all other values.
func KeyColumnsOfRow(d *definition.Definition, value func(name string) string) []string {
	public := func(name string) string { return WithoutKeys(value(name)) }
	return append(KeyColumns(d), columnsInKeys(d, public)...)
}

// KeyColumnsOfJob is KeyColumnsOfRow for the stored parameters of a job.
func KeyColumnsOfJob[P interface {
	GetName() string
	GetValues() []string
}](d *definition.Definition, parameters []P) []string {
	return KeyColumnsOfRow(d, func(name string) string {
		for _, p := range parameters {
			if p.GetName() == name {
				return strings.Join(p.GetValues(), " ")
			}
		}
		return ""
	})
}

func columnsInKeys(d *definition.Definition, value func(name string) string) (names []string) {
	if d == nil || d.Script == nil || len(d.Parameters) == 0 {
		return nil
	}

	for _, argument := range d.Run.Texts() {
		text, places := fill(argument, value)
		if places == nil {
			continue
		}

		keys := append(findLogins(text), findQueryKeys(text)...)
		for _, place := range places {
			if slices.ContainsFunc(keys, place.overlaps) {
				names = append(names, place.name)
			}
		}
	}
	return names
}

// fill puts values into an argument, and returns where they are.
func fill(argument string, value func(name string) string) (text string, places []span) {
	for {
		before, rest, _ := strings.Cut(argument, "{param.")
		name, after, hasPlace := strings.Cut(rest, "}")
		if !hasPlace {
			return text + argument, places
		}

		start := len(text) + len(before)
		text += before + value(name)
		places = append(places, span{start, len(text), name})
		argument = after
	}
}
