package userapi

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"consort/shared/definition"
)

// DeprecatedHeader is "true" in the answer to a new job whose version of the definition is deprecated.
const DeprecatedHeader = "Consort-Deprecated"

// DefinitionVersion is one version or draft of a definition.
type DefinitionVersion struct {
	Version   string    `json:"version"`
	Status    string    `json:"status"`
	Reason    string    `json:"reason,omitempty"`
	Published time.Time `json:"published"`
	Expires   time.Time `json:"expires,omitzero"` // of a draft without jobs: when it is deleted
}

// Publication is the response to POST /api/v1/definitions[?draft=true]. The request is a multipart form with one part
// for each file, whose name is the path of the file.
type Publication struct {
	DefinitionSummary
	Sites []string `json:"sites,omitempty"` // that are online and can run it
	// SitesWithoutGrant are online, and may not read this draft or restricted code; see Client.GrantSite.
	SitesWithoutGrant []string `json:"sitesWithoutGrant,omitempty"`
	// SitesBehind run an earlier version, and not this one.
	SitesBehind []string `json:"sitesBehind,omitempty"`
	// OwnSite is the site of "consort dev", which allows new codes by itself.
	OwnSite string `json:"ownSite,omitempty"`
	// Key is the public key that has signed it, if any has.
	Key string `json:"key,omitempty"`
}

// DefinitionStatus is the body of PUT /api/v1/definitions/{name}[@version]/status.
type DefinitionStatus struct {
	Status string `json:"status"` // deprecated or withdrawn; published undoes both
	Reason string `json:"reason,omitempty"`
}

// Publish uploads a definition. Repeating it changes nothing.
func (c *Client) Publish(ctx context.Context, b *definition.Bundle, draft bool) (*Publication, error) {
	return c.publish(ctx, b, url.Values{"draft": {strconv.FormatBool(draft)}})
}

// PublishWhenAllowed uploads a version that waits if sites run only earlier ones, until one of them allows it.
func (c *Client) PublishWhenAllowed(ctx context.Context, b *definition.Bundle) (*Publication, error) {
	return c.publish(ctx, b, url.Values{"when_allowed": {"true"}})
}

func (c *Client) publish(ctx context.Context, b *definition.Bundle, query url.Values) (*Publication, error) {
	check := UploadCheck{Definition: b.Definition.Name, Publish: true}
	for _, f := range b.Files {
		check.Files = append(check.Files, PlannedFile{Name: f.Path, Size: f.Size, SHA256: f.SHA256})
	}
	if err := c.checkUpload(ctx, check); err != nil {
		return nil, err
	}
	if b.Signature != "" {
		query["key"], query["signature"] = []string{b.Definition.Key}, []string{b.Signature}
	}
	p := new(Publication)
	return p, c.sendBundle(ctx, "/definitions", query, b, p)
}

func (c *Client) sendBundle(ctx context.Context, path string, query url.Values, b *definition.Bundle, into any) error {
	var uploads []Upload
	for _, f := range b.Files {
		uploads = append(uploads, Upload{Input: f.Path, FileName: f.Path, Content: bytes.NewReader(f.Data), Size: f.Size})
	}
	form, err := multipartForm(nil, uploads)
	if err != nil {
		return err
	}
	return c.doAnySize(ctx, &request{
		method: http.MethodPost, path: APIPrefix + path, query: query,
		header: http.Header{"Content-Type": {form.contentType}, "Accept": {"application/json, " + ProblemType}},
		body:   form.reader, length: form.length, repeatable: true, consume: c.decodeInto(into),
	}, 0)
}

// SetDefinitionStatus changes name@version, or all versions of a name.
func (c *Client) SetDefinitionStatus(ctx context.Context, ref string, s DefinitionStatus) error {
	return c.sendJSON(ctx, http.MethodPut, "/definitions/"+url.PathEscape(ref)+"/status", s, nil)
}

// DeleteDraft deletes name@version, a draft that no job uses.
func (c *Client) DeleteDraft(ctx context.Context, ref string) error {
	return c.do(ctx, &request{method: http.MethodDelete, path: APIPrefix + "/definitions/" + url.PathEscape(ref)})
}

// FreeAlias ends an alias, so that another definition can have that name. Only operators can do this.
func (c *Client) FreeAlias(ctx context.Context, alias string) error {
	return c.do(ctx, &request{method: http.MethodDelete, path: APIPrefix + "/aliases/" + url.PathEscape(alias)})
}

// GrantSite lets a site read and run the drafts of a definition, and its versions while it is restricted. Without
// granted, it ends that. AccessRules lists the sites.
func (c *Client) GrantSite(ctx context.Context, name, site string, granted bool) error {
	path := APIPrefix + "/definitions/" + url.PathEscape(name) + "/sites/" + url.PathEscape(site)
	if granted {
		return c.do(ctx, &request{method: http.MethodPut, path: path, repeatable: true})
	}
	return c.do(ctx, &request{method: http.MethodDelete, path: path, repeatable: true})
}

// Bundle fetches the files of a definition. It checks their paths and the digest.
func (c *Client) Bundle(ctx context.Context, d *Definition) (*definition.Bundle, error) {
	contents, left := map[string][]byte{}, int64(definition.MaxTotalSize)
	for _, f := range d.Files {
		err := c.ReadDefinitionFile(ctx, d.Name+"@"+d.Version, f.SHA256, func(r io.Reader) (err error) {
			contents[f.Path], err = io.ReadAll(io.LimitReader(r, left))
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("fetch %s: %w", f.Path, err)
		}
		left -= int64(len(contents[f.Path]))
	}
	b, err := definition.FromFiles(contents)
	if err == nil && b.Digest != d.Digest {
		return nil, fmt.Errorf("files of %s: %w", d.Name, ErrHash)
	}
	return b, err
}
