package userapi

import (
	"context"
	"net/url"
	"slices"

	"consort/shared/definition"
	"consort/shared/packages"
)

// ScriptTrial is a job of a script of which nothing is stored yet.
type ScriptTrial struct {
	Source string `json:"source"`         // its definition.toml
	Lock   string `json:"lock,omitempty"` // its packages.lock
	Job    Trial  `json:"job"`
}

// SignedRequests are jobs that a version of a script may have.
type SignedRequests struct {
	Requests []SignedRequest `json:"requests"`
}

// SignedRequest is the hash of the values and files of one job, with the signature of the script's key.
type SignedRequest struct {
	SHA256    string `json:"sha256"`
	Signature string `json:"signature"`
}

// CheckScript is Check for a script that is not uploaded.
func (c *Client) CheckScript(ctx context.Context, b *definition.Bundle, s Submission) (*SiteAnswers, error) {
	files, answers := b.Contents(), new(SiteAnswers)
	t := ScriptTrial{Source: string(files[definition.MainFile]), Lock: string(files[packages.LockFile]), Job: newTrial(&s)}
	return answers, c.postRepeatably(ctx, "/scripts/check", "", t, answers)
}

// UploadScript stores a version of a script. Send its folder with SendFiles before.
func (c *Client) UploadScript(ctx context.Context, b *definition.Bundle) (*DefinitionSummary, error) {
	stored := new(DefinitionSummary)
	return stored, c.sendBundle(ctx, "/scripts", nil, b, stored)
}

// SignScript lets name@version have some jobs.
func (c *Client) SignScript(ctx context.Context, ref string, all []SignedRequest) error {
	const atOnce = 3000
	for some := range slices.Chunk(all, atOnce) {
		if err := c.postRepeatably(ctx, "/scripts/"+url.PathEscape(ref)+"/signatures", "", SignedRequests{some}, nil); err != nil {
			return err
		}
	}
	return nil
}
