package study

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"consort/shared/definition"
	"consort/shared/prov"
)

// A text does not tell where a URL begins or ends: a URL can have blanks and quotes, and a command can put one together
// from parts. So these patterns look only at what is next to a key. A shell writes a quote within quotes as '\”.
var (
	queryNames = regexp.MustCompile(`[?&;#]([\w.%\[\]-]+)=`)
	queryValue = regexp.MustCompile(`^(?:Bearer )?(?:'\\''|['"]\w|[^\s"'<>\\&;#])+`)
	// After a colon, anything but a port begins a password.
	logins = regexp.MustCompile(`(\w*)://([^\s"<>/?#]*|` +
		`[^\s"/:?\[]*:\d*[^\d\s"'/?#,{$](?:[^\s"]*|[^\n"/@]*))@(sha256:)?`)
	// With these schemes, a user name without a password can be a token.
	tokenSchemes = regexp.MustCompile(`(?i)http|ftp|dav|s3`)

	// A row is named after its values, with "_" for the characters that the name of a file cannot have. Of an
	// "@" or a "?", only a "~" with a hash remains, so any such name may have a key.
	namesAfterURLs = regexp.MustCompile(`(?i)[a-z][a-z0-9]*___[^\s"'<>\\/]*~[^\s"'<>\\/]*|` + KeyTag + `~[0-9a-f]{8}`)
	namesWithHash  = regexp.MustCompile(`_[^\s"'<>\\/]*~[0-9a-f]{8}`)
	namesInRows    = regexp.MustCompile(`_([^_=]+)=`)
)

// KeyTag, with a hash, stands for a value of KeyColumns in the name of a row.
const KeyTag = "key"

// WithoutKeys removes passwords and keys from all URLs in a text, and the names of rows that were made of such URLs.
func WithoutKeys(text string) string {
	text, _ = cutLogins(text)
	text, _ = cutQueryKeys(text)
	if !strings.Contains(text, "~") {
		return text
	}

	text = namesAfterURLs.ReplaceAllString(text, "hidden")
	return namesWithHash.ReplaceAllStringFunc(text, func(name string) string {
		for _, match := range namesInRows.FindAllStringSubmatch(name, -1) {
			if prov.GrantsAccess(match[1]) {
				return "_hidden"
			}
		}
		return name
	})
}

// Keys returns the passwords in a text, and the query parameters with keys, each as "?name=value".
func Keys(text string) (passwords, queries []string) {
	text, passwords = cutLogins(text)
	_, queries = cutQueryKeys(text)
	return passwords, queries
}

func cutLogins(text string) (public string, passwords []string) {
	if !strings.Contains(text, "://") || !strings.Contains(text, "@") {
		return text, nil
	}

	public = logins.ReplaceAllStringFunc(text, func(start string) string {
		match := logins.FindStringSubmatch(start)
		scheme, isImage := match[1], match[3] != ""
		_, password, hasPassword := strings.Cut(match[2], ":")
		if isImage || !hasPassword && !tokenSchemes.MatchString(scheme) {
			return start
		}

		passwords = append(passwords, password)
		return scheme + "://"
	})
	return public, passwords
}

func cutQueryKeys(text string) (_ string, queries []string) {
	if !strings.ContainsAny(text, "?&#;") {
		return text, nil
	}

	var public strings.Builder
	for line := range strings.Lines(text) {
		beforeURL, _, _ := strings.Cut(line, "://")
		beforeURL, _, _ = strings.Cut(beforeURL, "?")

		done := 0
		for _, at := range queryNames.FindAllStringSubmatchIndex(line, -1) {
			start, end, name := at[0], at[1], line[at[2]:at[3]]
			isCode := start < len(beforeURL) && line[start] != '&' // such as "a=1;key=2"
			if start < done || isCode || !prov.GrantsAccess(name) {
				continue
			}

			value := queryValue.FindString(line[end:])
			queries = append(queries, "?"+name+"="+value)
			public.WriteString(line[done:end])
			done = end + len(value)
		}
		public.WriteString(line[done:])
	}
	return public.String(), queries
}

// HasKeys reports whether WithoutKeys changes a text.
func HasKeys(text string) bool { return WithoutKeys(text) != text }

// cutURLs matches the end of a text that was shortened before the "@" of a URL, or before the "~" of a row's name.
var cutURLs = regexp.MustCompile(`\w+(://|___)[^\s/]*(:[^/]*)?…$`)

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

// ScriptHasKeys reports whether a definition is that of a script with a key in a URL of its command.
func ScriptHasKeys(d *definition.Definition) bool {
	hasKeys := func(e definition.Element) bool { return slices.ContainsFunc(e.List, HasKeys) }
	return d.Script != nil && (HasKeys(d.Script.Line) || slices.ContainsFunc(d.Run.Command, hasKeys))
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
	return &shown
}

// KeyColumns returns the parameters of a script that fill the place of a key, like t in "?token={t}".
func KeyColumns(d *definition.Definition) (names []string) {
	if d.Script == nil || len(d.Parameters) == 0 {
		return nil
	}

	for _, element := range d.Run.Command {
		for _, argument := range element.List {
			public := WithoutKeys(argument)
			if public == argument {
				continue
			}
			for _, p := range d.Parameters {
				place := "{param." + p.Name + "}"
				if strings.Count(public, place) < strings.Count(argument, place) {
					names = append(names, p.Name)
				}
			}
		}
	}
	return names
}
