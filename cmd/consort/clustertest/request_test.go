package clustertest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime/multipart"
	"net/http"
	"net/url"
	"slices"
	"time"

	"consort/shared/userapi"
)

// requestLimit is the time after which users and sites give up a request.
const requestLimit = 4 * time.Second

// request is an HTTP request to one node. Unlike the real clients, these tests need to know which node answered.
type request struct {
	method, path string
	token        string
	key          string     // Idempotency-Key
	form         url.Values // the body, or
	message      any        // the body as JSON
	input        []byte     // a file that is sent with the form
	into         any        // receives the JSON of a successful answer
}

// answer is the answer to a request.
type answer struct {
	status   int    // 0 without a complete answer
	code     string // of an error
	location string
	body     []byte
	err      error // nil after a success
}

// send sends a request once.
func (c *cluster) send(ctx context.Context, node int, r request) answer {
	body, contentType := []byte(r.form.Encode()), "application/x-www-form-urlencoded"
	if r.message != nil {
		body, _ = json.Marshal(r.message)
		contentType = "application/json"
	}
	if r.input != nil {
		body, contentType = r.multipart()
	}
	q, err := http.NewRequestWithContext(ctx, r.method, c.url(node)+r.path, bytes.NewReader(body))
	if err != nil {
		return answer{err: err}
	}
	q.GetBody = nil // or the transport would repeat a request that has a key
	q.Header.Set("Authorization", "Bearer "+r.token)
	q.Header.Set("Accept", "*/*, "+userapi.ProblemType)
	q.Header.Set("Content-Type", contentType)
	if r.key != "" {
		q.Header.Set("Idempotency-Key", r.key)
	}

	response, err := c.transport.RoundTrip(q)
	if err != nil {
		return answer{err: err}
	}
	defer response.Body.Close()
	return readAnswer(response, r.into)
}

func (r request) multipart() (body []byte, contentType string) {
	var buffer bytes.Buffer // which never fails
	form := multipart.NewWriter(&buffer)
	for _, name := range slices.Sorted(maps.Keys(r.form)) {
		_ = form.WriteField(name, r.form.Get(name))
	}
	file, _ := form.CreateFormFile("data", "data.txt")
	_, _ = file.Write(r.input)
	_ = form.Close()
	return buffer.Bytes(), form.FormDataContentType()
}

func readAnswer(response *http.Response, into any) answer {
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return answer{err: err}
	}
	a := answer{status: response.StatusCode, location: response.Header.Get("Location"), body: body}
	if a.status >= 400 {
		var problem struct{ Code string }
		err := json.Unmarshal(body, &problem)
		a.code, a.err = problem.Code, errors.Join(fmt.Errorf("%d %s", a.status, bytes.TrimSpace(body)), err)
	} else if into != nil {
		a.err = json.Unmarshal(body, into)
	}
	return a
}
