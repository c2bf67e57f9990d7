package client

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"consort/agent/transfer"
	"consort/shared/siteapi"
)

// These calls are for the commands of an administrator. They are sent once, and change nothing at the coordinators.

// Self returns what the coordinators know about this site. It fails if they do not accept the site's key.
func (c *Client) Self(ctx context.Context) (siteapi.Self, error) {
	c.servers.Check(ctx, c.servers.Current())
	var answer siteapi.Self
	err := c.call(ctx, &request{method: http.MethodGet, path: siteapi.SelfPath, timeout: smallTimeout}, &answer)
	return answer, err
}

// Nodes returns the URL that is in use, and the URLs of the cluster's nodes that are not configured.
func (c *Client) Nodes() (current string, learned []string) {
	return c.servers.Current(), c.servers.All()[len(c.cfg.Servers):]
}

// Definition returns a published definition with the list of its files. ref is a name or NAME@VERSION.
func (c *Client) Definition(ctx context.Context, ref string) (siteapi.DefinitionFiles, error) {
	c.servers.Check(ctx, c.servers.Current())
	var answer siteapi.DefinitionFiles
	r := &request{method: http.MethodGet, path: siteapi.DefinitionPath + "/" + url.PathEscape(ref), timeout: sealTimeout}
	err := c.call(ctx, r, &answer)
	return answer, err
}

// DefinitionFile writes a file of a definition. ref is NAME@VERSION.
func (c *Client) DefinitionFile(ctx context.Context, ref, sha256 string, w io.Writer) error {
	_, err := c.contentOnce(ctx, siteapi.DefinitionPath+"/"+url.PathEscape(ref)+"/files/"+url.PathEscape(sha256), w, 0)
	return err
}

// Probe requests /healthz of a coordinator, which needs no key. It returns the coordinator's time minus the time here.
func Probe(ctx context.Context, server string, conf *tls.Config) (clockOffset time.Duration, err error) {
	base, err := baseURL(server)
	if err != nil {
		return 0, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/healthz", nil)
	if err != nil {
		return 0, fmt.Errorf("make the request: %w", err)
	}
	h := newHTTP(conf)
	defer h.CloseIdleConnections()

	sent := time.Now()
	resp, err := h.Do(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("%s answered %s", req.URL, resp.Status)
	}

	date, err := http.ParseTime(resp.Header.Get("Date"))
	if err != nil {
		return 0, fmt.Errorf("%s responded without a date; is it a coordinator?", req.URL)
	}
	return date.Add(time.Second / 2).Sub(sent.Add(time.Since(sent) / 2)), nil // the date has whole seconds
}

// ProxyFor returns the proxy that the environment sets for a server, or nil.
func ProxyFor(server string) (*url.URL, error) {
	u, err := url.Parse(server)
	if err != nil {
		return nil, fmt.Errorf("read the server's address: %w", err)
	}
	return transfer.Proxies()(u)
}
