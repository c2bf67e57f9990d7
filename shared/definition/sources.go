package definition

import (
	"net/url"
	"slices"
	"strings"

	"consort/shared/usertext"
)

// Takes reports whether the input may come from a source.
func (in *Input) Takes(source Source) bool { return slices.Contains(in.From, source) }

// URLOf returns the address of the file with an identifier. The identifier is percent-encoded, so that it is one part
// of the path, or one value of the query.
func (in *Input) URLOf(id string) string {
	encoded := strings.ReplaceAll(url.QueryEscape(usertext.Trim(id)), "+", "%20")
	return strings.ReplaceAll(in.URL, "{ID}", encoded)
}

// IsMeantFor reports whether the input declares a media type, or none. Parameters such as charset do not count.
func (in *Input) IsMeantFor(contentType string) bool {
	return len(in.ContentType) == 0 ||
		slices.ContainsFunc(in.ContentType, func(t string) bool { return BareType(t) == BareType(contentType) })
}

// BareType returns a media type in lower case, without its parameters.
func BareType(contentType string) string {
	bare, _, _ := strings.Cut(contentType, ";")
	return strings.ToLower(strings.TrimSpace(bare))
}

const s3Scheme = "s3://"

// ParseReference is the function ParseReference for this input. An s3:// address is an identifier or a text where
// published definitions read it so, and where it cannot be a URL.
func (in *Input) ParseReference(text string) Reference {
	if isS3(text) && (in.AsText || in.S3IsID || in.Takes(FromID) && !in.Takes(FromURL)) {
		return Reference{Kind: FromID, Ref: text}
	}
	return ParseReference(text)
}

func isS3(text string) bool { return strings.HasPrefix(strings.ToLower(usertext.Trim(text)), s3Scheme) }
