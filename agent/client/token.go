package client

import "consort/shared/siteapi"

// signedToken is a bearer token, with the Unix time of its issue.
type signedToken struct {
	text   string
	second int64
}

// token returns the bearer token for a request. All tokens of one second are equal, so only the first is signed.
func (c *Client) token() (string, error) {
	now := c.Now()
	if last := c.lastToken.Load(); last != nil && last.second == now.Unix() {
		return last.text, nil
	}
	text, err := siteapi.SignToken(c.cfg.Key, c.cfg.Site, c.cfg.ClusterID, now)
	if err == nil {
		c.lastToken.Store(&signedToken{text, now.Unix()})
	}
	return text, err
}
