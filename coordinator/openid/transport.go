package openid

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
)

// maxAnswer is how many bytes of a provider's answer are read.
const maxAnswer = 4 << 20

// transport returns only complete answers in which the provider has decided something. So every outage becomes a
// url.Error, and every other error of the libraries is a refusal.
type transport struct{ http.RoundTripper }

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := t.RoundTripper.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()

	status := answer.StatusCode
	if status >= 500 || status == http.StatusTooManyRequests || status == http.StatusRequestTimeout {
		return nil, fmt.Errorf("status %d", status)
	}
	body, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer))
	if err != nil {
		return nil, err
	}
	answer.Body = io.NopCloser(bytes.NewReader(body))
	return answer, nil
}
