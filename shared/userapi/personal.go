package userapi

import (
	"context"
	"io"
	"net/http"
	"net/url"

	"consort/shared/ids"
	"consort/shared/siteapi"
)

// PersonalSites is the setting of a federation for the sites of single users.
type PersonalSites struct {
	Limit int32 `json:"limit"` // for each user; 0: they are off
}

// PersonalSites returns the setting.
func (c *Client) PersonalSites(ctx context.Context) (s PersonalSites, err error) {
	err = c.getJSON(ctx, "/personal-sites", nil, &s)
	return s, err
}

// LimitPersonalSites changes the setting.
func (c *Client) LimitPersonalSites(ctx context.Context, s PersonalSites) error {
	return c.sendJSON(ctx, http.MethodPut, "/personal-sites", s, nil)
}

// AskSite asks a personal site of the caller about its files.
func (c *Client) AskSite(ctx context.Context, site string, q siteapi.FileQuestion) (*siteapi.FileAnswer, error) {
	answer := new(siteapi.FileAnswer)
	return answer, c.postRepeatably(ctx, "/sites/"+url.PathEscape(site)+"/files", "", q, answer)
}

// Agent returns the program consort-agent for a platform, such as linux-amd64.
func (c *Client) Agent(ctx context.Context, platform string) (program []byte, err error) {
	const most = 256 << 20
	err = c.do(ctx, &request{
		method: http.MethodGet, path: AgentPath + url.PathEscape(platform), repeatable: true,
		consume: func(r *http.Response) (err error) {
			program, err = io.ReadAll(io.LimitReader(r.Body, most))
			return err
		},
	})
	return program, err
}

// RestartAdvice continues a text which says that a site is offline. It is empty for a shared site.
func RestartAdvice(site string) string {
	if !ids.IsPersonal(site) {
		return ""
	}
	return "; start its agent again with: consort site connect " + ids.ShortSite(site)
}
