package userapi

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"slices"

	"consort/shared/definition"
	"consort/shared/packages"
)

// CodePackagesMissing is the code of the Problem of a publication whose packages must be sent first, as uploads.
const CodePackagesMissing = "packages-missing"

// PackageList has files of a lock. The answer has those that the caller must send as uploads before it publishes.
type PackageList struct {
	Packages []DefinitionFile `json:"packages"`
}

// Installation is what a site that allows a version has made of its packages.
type Installation struct {
	Site   string `json:"site"`
	State  string `json:"state"`            // absent, installing, installed, failed or refused
	Reason string `json:"reason,omitempty"` // of refused
	Log    string `json:"log,omitempty"`    // of failed: the end of its log
}

// IsPackagesMissing reports whether an error has the CodePackagesMissing.
func IsPackagesMissing(err error) bool { return hasCode(err, CodePackagesMissing) }

func packagesPath(ref string) string { return "/definitions/" + url.PathEscape(ref) + "/packages" }

// MissingPackages returns the packages that must be sent with Upload before a definition is published.
func (c *Client) MissingPackages(ctx context.Context, d *definition.Definition) ([]packages.Package, error) {
	var all, missing PackageList
	for _, p := range d.Lock.All() {
		all.Packages = append(all.Packages, DefinitionFile{Path: p.File, SHA256: p.SHA256, Size: p.Size})
	}
	err := c.sendJSON(ctx, http.MethodPost, packagesPath(d.Name)+"/check", all, &missing)
	return slices.DeleteFunc(d.Lock.All(), func(p packages.Package) bool {
		return !slices.ContainsFunc(missing.Packages, func(f DefinitionFile) bool { return f.SHA256 == p.SHA256 })
	}), err
}

// ReadDefinitionFile calls read with a file or package of name@version, perhaps several times. read checks the bytes.
func (c *Client) ReadDefinitionFile(ctx context.Context, ref, sha256 string, read func(io.Reader) error) error {
	return c.do(ctx, &request{
		method: http.MethodGet, path: APIPrefix + "/definitions/" + url.PathEscape(ref) + "/files/" + url.PathEscape(sha256),
		repeatable: true, consume: func(resp *http.Response) error { return read(resp.Body) },
	})
}

// DeletePackages frees the packages of name@version, which must be withdrawn.
func (c *Client) DeletePackages(ctx context.Context, ref string) error {
	return c.do(ctx, &request{method: http.MethodDelete, path: APIPrefix + packagesPath(ref), repeatable: true})
}
