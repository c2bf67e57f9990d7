package staging

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"consort/shared/lazyregexp"
	"consort/shared/prov"
)

// remoteVersion is what a server says about the version of a file.
type remoteVersion struct {
	Source         string // key of the URL after redirects; files at different URLs can have the same ETag
	AnyQuery       bool   // Source lacks a part of the query; see ignoreQuery
	ETag, Modified string // only if they are strong validators (RFC 9110, section 8.8)
	Size           int64  // bytes; -1: not known
	Private        bool   // the server forbids using the complete file for other requests
}

// isIdentified reports whether an answer can confirm the bytes that the cache has.
func (n *remoteNote) isIdentified() bool {
	return n.Version.ETag != "" || n.Version.Modified != "" || n.Checksum != digest{}
}

// isConfirmedBy reports whether an answer with a version and a header is about the bytes that the cache has. A checksum
// identifies them at any address. A partial answer need not repeat the time, and only it may have the size.
func (n *remoteNote) isConfirmedBy(v remoteVersion, h http.Header) bool {
	known := n.Version
	if n.Complete && v.Size >= 0 {
		known.Size = n.Bytes
	}
	ofWhole := digestOf(http.Header{"Repr-Digest": h.Values("Repr-Digest"), "Digest": h.Values("Digest")})
	switch encodings, err := encodingsOf(h); {
	case err != nil || !slices.Equal(encodings, n.Encodings) || known.Size >= 0 && v.Size != known.Size:
		return false
	case n.Checksum != digest{} && n.Checksum == digestOf(h):
		return true
	case ofWhole.Algorithm == n.Checksum.Algorithm && ofWhole != n.Checksum:
		return false
	case v.Source != known.Source || n.Complete && v.AnyQuery && v.Size < 0:
		return false
	case known.ETag != "":
		return v.ETag == known.ETag && (v.Modified == known.Modified || known.Modified == "" || h.Get("Last-Modified") == "")
	}
	return known.Modified != "" && v.Modified == known.Modified
}

// maxValidator is the greatest length in bytes of a header field that is stored in a note.
const maxValidator = 500

// versionOf returns the version of the file in a response, and the offset of the body in it; -1 if that is not known.
func (r *Rules) versionOf(resp *http.Response) (v remoteVersion, offset int64) {
	h := resp.Header
	control := strings.ToLower(strings.Join(h.Values("Cache-Control"), ","))
	v = remoteVersion{
		Source: noteKey(resp.Request.URL.String()), Size: resp.ContentLength,
		Private: strings.Contains(control, "no-store") || strings.Contains(control, "private") && r.Owner == "",
	}
	if tag := h.Get("ETag"); !strings.HasPrefix(tag, "W/") && len(tag) <= maxValidator {
		v.ETag = tag
	}

	// A file that has just changed can change again within the same second. Many servers make the ETag from that time.
	if modified, err := http.ParseTime(h.Get("Last-Modified")); err == nil {
		date, err := http.ParseTime(h.Get("Date"))
		switch age := date.Sub(modified); {
		case err == nil && age > timeResolution:
			v.Modified = modified.UTC().Format(time.RFC3339)
		case err == nil && age == 0:
			v.ETag = ""
		}
	}

	if resp.StatusCode == http.StatusPartialContent {
		var last int64
		_, err := fmt.Sscanf(h.Get("Content-Range"), "bytes %d-%d/%d", &offset, &last, &v.Size)
		if err != nil || offset < 0 || offset >= v.Size {
			v.Size, offset = -1, -1
		}
	}
	if resp.Request.Response != nil || r.Via != "" || isSigned(resp.Request.URL.String()) {
		v.ignoreQuery(resp)
	}
	return v, offset
}

// ignoreQuery removes from the source what object stores and CDNs change for each request. The rest of a query can select
// the file, and two files can have one ETag, unless that is a hash of their content.
func (v *remoteVersion) ignoreQuery(resp *http.Response) {
	target := *resp.Request.URL
	if target.RawQuery != "" && v.ETag != "" && v.Size != 0 && resp.StatusCode != http.StatusNotModified {
		if hashTag.MatchString(v.ETag) {
			target.RawQuery = ""
		}
		v.Source, v.AnyQuery = noteKey(WithoutAccess(target.String())), true
	}
}

var hashTag = lazyregexp.New(`[0-9a-fA-F]{32}`)

// isPersonal reports whether the file at an address may be for its owner alone.
func (r *Rules) isPersonal(address string) bool {
	return r.Credential != nil || r.AfterLogin || isSigned(address)
}

// cacheKey returns the key of what the cache knows about a URL. Personal downloads have other keys for each owner, so
// that other users cannot read them by the URL. The only file of a DataLink answer is like the target of a redirect.
func (r *Rules) cacheKey(address string) string {
	key := withoutSignature(address)
	if path, _, hasQuery := strings.Cut(address, "?"); hasQuery && r.Via != "" {
		key = withoutSignature(r.Via) + "\n" + path
	}
	if r.isPersonal(address) {
		key = r.Owner + "\n" + key
	}
	return noteKey(key)
}

// The parameters of signed URLs at Amazon S3, CloudFront, Google, Azure and Swift. A short "sig" may be a sigma.
var (
	signature   = regexp.MustCompile(`(?i)^((x-amz-|x-goog-)?signature=|temp_url_sig=|sig=.{20})`)
	signingTerm = lazyregexp.New(`(?i)^(x-amz-|x-goog-|temp_url_|` +
		`(expires|awsaccesskeyid|googleaccessid|key-pair-id|policy|s[et]|sk[et])=)`)
)

// withoutSignature returns a URL without the parameters that change each time it is signed.
func withoutSignature(address string) string {
	path, query, _ := strings.Cut(address, "?")
	pairs := strings.Split(query, "&")
	if !slices.ContainsFunc(pairs, signature.MatchString) {
		return address
	}
	pairs = slices.DeleteFunc(pairs, func(p string) bool { return signature.MatchString(p) || signingTerm.MatchString(p) })
	return path + "?" + strings.Join(pairs, "&")
}

// WithoutAccess is withoutSignature for two links from the same place. It also removes tokens and the like.
func WithoutAccess(address string) string {
	path, query, _ := strings.Cut(address, "?")
	pairs := slices.DeleteFunc(strings.Split(query, "&"), func(p string) bool {
		isObject := strings.HasPrefix(strings.ToLower(p), "key=")
		return signature.MatchString(p) || signingTerm.MatchString(p) || !isObject && prov.PublicURL("?"+p) != "?"+p
	})
	return strings.TrimSuffix(path+"?"+strings.Join(pairs, "&"), "?")
}

func isSigned(address string) bool { return withoutSignature(address) != address }
