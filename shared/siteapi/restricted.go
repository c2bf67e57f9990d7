package siteapi

import (
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"

	"consort/shared/ids"
)

// Restriction says that a site gives the data below a URL only to some codes. The site never downloads such data, so
// it is in no input cache. If several restrictions cover a URL, a code must be in all of them.
type Restriction struct {
	URL         string   `json:"url"` // see ParseDataURL
	Definitions []string `json:"definitions"`
}

// ProtocolDirectory is the Transfer.Protocol of an input that is a directory of the site. Nothing is copied or hashed.
const ProtocolDirectory = "directory"

// Covers reports whether a web server may take u for the data folder with the URL p, or for something in it. Unlike
// FileName, it accepts every spelling: the other scheme, a query, escaped or repeated slashes, and parameters after ";".
// u must come from ParseURL.
func (p URLPattern) Covers(u *url.URL) bool {
	return u.Host == p.Host && strings.HasPrefix(plainFolder(u.Path), plainFolder(p.path))
}

// plainFolder returns a path without parameters and repeated slashes, and with a slash at its end.
func plainFolder(p string) string {
	segments := strings.Split(p, "/")
	for i, segment := range segments {
		segments[i], _, _ = strings.Cut(segment, ";")
	}
	return strings.TrimSuffix(path.Clean(strings.Join(segments, "/")), "/") + "/"
}

// Covers is URLPattern.Covers for the URL of the restriction.
func (r Restriction) Covers(u *url.URL) bool {
	p, err := ParseDataURL(r.URL)
	return err == nil && p.Covers(u)
}

// IsRestricted reports whether one of some restrictions covers u.
func IsRestricted(all []Restriction, u *url.URL) bool {
	return slices.ContainsFunc(all, func(r Restriction) bool { return r.Covers(u) })
}

// DataReader is a job as a Restriction sees it.
type DataReader struct {
	Definition string // a RuleName
	Owner      string
	IsDraft    bool
}

// IsVouchedBy reports whether a rule that allows the job also vouches for the name of its code, which is all that a
// Restriction knows. A rule for any code does not. A draft needs a digest, because anybody can upload one under a free
// name. A test job has no owner whom the code's access rule has let in, and its outcome is shown to others.
func (j DataReader) IsVouchedBy(subject string, digests []string) bool {
	isCode := ids.ValidName(subject) && subject == j.Definition
	return isCode && j.Owner != TestOwner && (!j.IsDraft || len(digests) > 0)
}

// Refusal says why the job does not get the data. It does not name the codes that do, which may be secret.
func (r Restriction) Refusal(j DataReader) string {
	who := "the code " + j.Definition
	switch {
	case j.Definition == Scripts:
		who = "scripts"
	case j.Owner == TestOwner:
		who = "test jobs"
	case !slices.Contains(r.Definitions, j.Definition):
	case j.IsDraft:
		who = "a draft that no rule allows by its digest"
	default:
		who = fmt.Sprintf("a job that no rule with definition = %q allows", j.Definition)
	}
	return fmt.Sprintf("gives %s only to the codes in data.definitions, and not to %s", r.URL, who)
}
