package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"consort/agent/transfer"
	"consort/shared/siteapi"
)

// Ref is the attempt that a call is about.
type Ref = siteapi.AttemptRef

// Poll polls once. A coordinator may hold the poll for the request's Wait.
func (c *Client) Poll(ctx context.Context, poll *siteapi.PollRequest) (*siteapi.PollResponse, error) {
	r := jsonRequest(siteapi.PollPath, poll, time.Duration(poll.Wait)*time.Second+smallTimeout)
	var answer siteapi.PollResponse
	if err := c.callCompressed(ctx, r, &answer); err != nil {
		return nil, err
	}
	return &answer, nil
}

// Stays lists the results that stay at the site, once. A coordinator may hold the request for its Wait.
func (c *Client) Stays(ctx context.Context, message siteapi.StaysRequest) (*siteapi.StaysResponse, error) {
	path := siteapi.StaysPath
	if message.Since != nil {
		path = siteapi.StayChangesPath
	}
	r := jsonRequest(path, message, time.Duration(message.Wait)*time.Second+smallTimeout)
	var answer siteapi.StaysResponse
	if err := c.callCompressed(ctx, r, &answer); err != nil {
		return nil, err
	}
	return &answer, nil
}

// Confirm confirms leases that are in the journal now, and returns those that the site keeps.
func (c *Client) Confirm(ctx context.Context, message siteapi.ConfirmRequest) ([]Ref, error) {
	r := jsonRequest(siteapi.ConfirmPath, message, smallTimeout)
	var answer siteapi.ConfirmResponse
	err := c.repeatCall(ctx, r, &answer)
	return answer.Confirmed, err
}

// Return returns a lease whose code never started.
func (c *Client) Return(ctx context.Context, ref Ref, why siteapi.ReturnRequest) (siteapi.Answer, error) {
	return post[siteapi.Answer](ctx, c, ref, "return", why, smallTimeout)
}

// Secrets returns the values of the attempt's secret parameters.
func (c *Client) Secrets(ctx context.Context, ref Ref) ([]siteapi.Parameter, error) {
	r := &request{method: http.MethodGet, path: path(ref, "secrets"), timeout: smallTimeout}
	var answer siteapi.Secrets
	err := c.repeatCall(ctx, r, &answer)
	return answer.Parameters, err
}

// Credential returns a credential that an input of the attempt names.
func (c *Client) Credential(ctx context.Context, ref Ref, name string) (*siteapi.Credential, error) {
	r := &request{method: http.MethodGet, path: path(ref, "credentials/"+url.PathEscape(name)), timeout: smallTimeout}
	answer := new(siteapi.Credential)
	return answer, c.repeatCall(ctx, r, answer)
}

// CredentialOfLink returns the credential that covers a file which a DataLink answer names.
func (c *Client) CredentialOfLink(ctx context.Context, ref Ref, address string) (*siteapi.Credential, error) {
	r := jsonRequest(path(ref, "credentials"), siteapi.LinkRequest{URL: address}, smallTimeout)
	answer := new(siteapi.Credential)
	return answer, c.repeatCall(ctx, r, answer)
}

// Report sends the progress of an attempt once. It is only for users who watch the job, so the caller may drop it.
func (c *Client) Report(ctx context.Context, ref Ref, report siteapi.Report) (siteapi.Answer, error) {
	var answer siteapi.Answer
	r := jsonRequest(path(ref, "report"), report, smallTimeout)
	r.isBrief = true
	err := c.call(ctx, r, &answer)
	return answer, err
}

// Progress sends once what the code reports about its progress.
func (c *Client) Progress(ctx context.Context, ref Ref, report siteapi.ProgressRequest) error {
	r := jsonRequest(path(ref, "progress"), report, smallTimeout)
	return c.call(ctx, r, new(siteapi.Answer))
}

// ShowTransfer is transfer.Show for the users of an attempt's job. A report that fails is replaced by the next one.
func (c *Client) ShowTransfer(ctx context.Context, ref Ref, verb string, total int64) (_ context.Context, stop func()) {
	if c == nil { // a trial has no coordinators
		return ctx, func() {}
	}
	return transfer.Show(ctx, verb, total, func(ctx context.Context, r siteapi.ProgressRequest) { _ = c.Progress(ctx, ref, r) })
}

// Offsets returns how much of each file a node has, and its hash. See also IsAway.
func (c *Client) Offsets(ctx context.Context, ref Ref, node string, paths []string) (siteapi.OffsetResponse, error) {
	return post[siteapi.OffsetResponse](ctx, c, ref, "offsets", siteapi.OffsetRequest{Node: node, Paths: paths}, sealTimeout)
}

// OffsetsForPush returns the function staging.Upload.Offsets. A push repeats that function after any error. So a final
// one, such as for a stale attempt, is also passed to stop.
func (c *Client) OffsetsForPush(
	ref Ref, node func() string, stop context.CancelCauseFunc,
) func(context.Context, string) (int64, string, error) {
	return func(ctx context.Context, path string) (int64, string, error) {
		answer, err := c.Offsets(ctx, ref, node(), []string{path})
		if IsFinal(err) {
			stop(err)
		}
		return answer.Offsets[path], answer.SHA256[path], err
	}
}

// Outputs within both limits are quickly sent again; see siteapi.SealRequest.CanResend.
const (
	fewFiles = 16
	fewBytes = 64 << 10
)

// Seal has the files that were sent to a node checked, synced and moved into the store. See also IsAway.
func (c *Client) Seal(ctx context.Context, ref Ref, node string, files []siteapi.File) (siteapi.SealResponse, error) {
	timeout, size := sealTimeout, int64(0)
	for _, f := range files {
		timeout, size = timeout+time.Duration(f.Size/slowestDisk)*time.Second, size+f.Size
	}
	message := siteapi.SealRequest{Node: node, Files: files, CanResend: len(files) <= fewFiles && size <= fewBytes}
	return post[siteapi.SealResponse](ctx, c, ref, "seal", message, timeout)
}

// Manifest sends one part of the list of outputs.
func (c *Client) Manifest(ctx context.Context, ref Ref, part siteapi.ManifestPart) (siteapi.Answer, error) {
	return post[siteapi.Answer](ctx, c, ref, "manifest", part, smallTimeout)
}

// Commit makes the results visible.
func (c *Client) Commit(ctx context.Context, ref Ref, commit siteapi.CommitRequest) (siteapi.Answer, error) {
	var answer siteapi.Answer
	r := jsonRequest(path(ref, "commit"), commit, smallTimeout)
	r.isBrief = true
	err := c.deliver(ctx, ref, r, &answer)
	return answer, err
}

// Fail ends an attempt without results.
func (c *Client) Fail(ctx context.Context, ref Ref, fail siteapi.FailRequest) (siteapi.Answer, error) {
	return post[siteapi.Answer](ctx, c, ref, "fail", fail, smallTimeout)
}

// CloseAttempt ends a cancelled attempt.
func (c *Client) CloseAttempt(ctx context.Context, ref Ref, end siteapi.CloseRequest) (siteapi.Answer, error) {
	return post[siteapi.Answer](ctx, c, ref, "close", end, smallTimeout)
}

// PutLog stores a final log of size bytes. open returns a new reader for each try. fullSize is the size of the log at
// the site, which may be larger.
func (c *Client) PutLog(
	ctx context.Context, ref Ref, stream string, size, fullSize int64, open func() (io.ReadCloser, error),
) (siteapi.StoredLog, error) {
	r := logRequest(ref, stream, size, func() (io.ReadCloser, int64, error) {
		body, err := open()
		return body, size, err
	})
	r.query = url.Values{"full_size": {strconv.FormatInt(fullSize, 10)}}
	var answer siteapi.StoredLog
	err := c.deliver(ctx, ref, r, &answer)
	return answer, err
}

func logRequest(ref Ref, name string, size int64, body func() (io.ReadCloser, int64, error)) *request {
	return &request{
		method: http.MethodPut, path: path(ref, "logs/"+name), contentType: "application/octet-stream", body: body,
		timeout: smallTimeout + time.Duration(size/slowestLink)*time.Second,
	}
}

// LiveLog sends a part of a growing log once.
func (c *Client) LiveLog(
	ctx context.Context, ref Ref, stream string, offset int64, chunk []byte,
) (siteapi.LiveLogAnswer, error) {
	r := &request{
		method: http.MethodPost, path: path(ref, "logs/"+stream+"/live"), contentType: "application/octet-stream",
		query: url.Values{"offset": {strconv.FormatInt(offset, 10)}}, body: bytesBody(chunk), timeout: smallTimeout,
	}
	var answer siteapi.LiveLogAnswer
	err := c.call(ctx, r, &answer)
	if isTooLargeForProxy(err) && len(chunk) > smallestPiece { // the answer names the offset of the rest
		return c.LiveLog(ctx, ref, stream, offset, chunk[:smallestPiece])
	}
	return answer, err
}

// post sends a message about an attempt until it is answered.
func post[T any](
	ctx context.Context, c *Client, ref Ref, verb string, message any, timeout time.Duration,
) (T, error) {
	var answer T
	err := c.deliver(ctx, ref, jsonRequest(path(ref, verb), message, timeout), &answer)
	return answer, err
}

// repeatCall sends a request until it is answered.
func (c *Client) repeatCall(ctx context.Context, r *request, answer any) error {
	return c.repeat(ctx, r.path, func(ctx context.Context) error { return c.call(ctx, r, answer) })
}

func path(ref Ref, verb string) string {
	return siteapi.AttemptPath(url.PathEscape(ref.Job), ref.Epoch) + "/" + verb
}

// Answer sends the answer to a question of the site's owner.
func (c *Client) Answer(ctx context.Context, answer siteapi.FileAnswer) error {
	r := jsonRequest(siteapi.FilesPath, answer, smallTimeout)
	return c.repeatCall(ctx, r, new(struct{}))
}

// Kept asks once which folders of ended attempts a personal site can remove.
func (c *Client) Kept(ctx context.Context, kept siteapi.KeptRequest) (answer siteapi.KeptResponse, _ error) {
	r := jsonRequest(siteapi.KeptPath, kept, smallTimeout)
	err := c.call(ctx, r, &answer)
	return answer, err
}

// AnswerAboutJob sends an answer once. The coordinators repeat a question whose answer is lost.
func (c *Client) AnswerAboutJob(ctx context.Context, answer siteapi.JobAnswer) error {
	r := jsonRequest(siteapi.RunningPath, answer, smallTimeout)
	return c.callCompressed(ctx, r, new(struct{}))
}
