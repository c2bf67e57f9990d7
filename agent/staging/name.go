package staging

import (
	"cmp"
	"mime"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// maxSourceName is the length in bytes above which a text is not taken for the name of a file.
const maxSourceName = 1024

// nameOf returns the name that its source gives to the file of a response, or "". It is not safe as a path.
//
// Without a Content-Disposition, it is the first name with an ending in the URL that was asked for, or else in the one
// after redirects. There, object stores often have only a hash.
func nameOf(asked *url.URL, resp *http.Response) string {
	name := cmp.Or(
		lastPart(dispositionName(resp.Header.Get("Content-Disposition"))),
		nameInURL(asked), nameInURL(resp.Request.URL), lastPart(asked.Path),
	)
	if len(name) > maxSourceName {
		return ""
	}
	return fromLatin1(name)
}

var (
	// Package mime refuses names with spaces or colons that are not in quotes, and character sets other than UTF-8.
	extendedName = regexp.MustCompile(`(?i)\bfilename\*\s*=\s*"?[\w-]*'[\w-]*'([^;"]+)`)
	sloppyName   = regexp.MustCompile(`(?i)\bfilename\s*=\s*(?:"([^"]*)|([^;]*))`)
)

// dispositionName returns the file name in a Content-Disposition (RFC 6266), or "".
func dispositionName(field string) string {
	if m := extendedName.FindStringSubmatch(field); m != nil {
		if name, err := url.PathUnescape(m[1]); err == nil {
			return name
		}
	}
	if _, parameters, err := mime.ParseMediaType(field); err == nil {
		return parameters["filename"]
	}
	if m := sloppyName.FindStringSubmatch(field); m != nil {
		return strings.TrimSpace(m[1] + m[2])
	}
	return ""
}

var (
	fileEnding = regexp.MustCompile(`.\.[0-9]?[A-Za-z][A-Za-z0-9]{0,7}$`)
	// programEndings are those of programs on a server, which send files of other names.
	programEndings = []string{".php", ".cgi", ".pl", ".py", ".jsp", ".asp", ".aspx", ".do"}
	// nameParameters are the parameters of a query in which archives name a file, such as uri=mast:HST/product/a.fits.
	// Others are not searched, because they can be secret.
	nameParameters = []string{"uri", "file", "filename", "file_name", "path", "name", "id"}
)

// nameInURL returns the name of a file with an ending in the path of a URL or else in its query, or "".
func nameInURL(u *url.URL) string {
	name := lastPart(u.Path)
	if fileEnding.MatchString(name) && !slices.Contains(programEndings, path.Ext(name)) {
		return name
	}
	for field := range strings.SplitSeq(u.RawQuery, "&") {
		key, value, _ := strings.Cut(field, "=")
		value, _ = url.PathUnescape(value) // a "+" is far more often the sign of a declination than a space
		value = lastPart(strings.ReplaceAll(value, ":", "/"))
		if slices.Contains(nameParameters, strings.ToLower(key)) && fileEnding.MatchString(value) {
			return value
		}
	}
	return ""
}

func lastPart(name string) string { return name[strings.LastIndexAny(name, `/\`)+1:] }

// fromLatin1 converts a text that is not UTF-8 from the older character set of HTTP.
func fromLatin1(text string) string {
	if utf8.ValidString(text) {
		return text
	}
	var b strings.Builder
	for _, c := range []byte(text) {
		b.WriteRune(rune(c))
	}
	return b.String()
}
