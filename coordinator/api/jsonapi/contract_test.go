package jsonapi_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"mime"
	"mime/multipart"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"consort/coordinator"
	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

// contract sends requests, and checks them and their answers against the OpenAPI document of the server.
type contract struct {
	*coordtest.World
	token    string
	paths    map[string]map[string]operation
	schemas  *jsonschema.Compiler
	answered map[string]bool // method, path and status
}

type operation struct {
	RequestBody *struct{ Content map[string]any }
	Responses   map[string]struct {
		Content map[string]any
		Headers map[string]any
	}
}

func newContract(t *testing.T, change ...func(*coordinator.Config)) *contract {
	c := &contract{World: coordtest.NewWorld(t, change...), token: coordtest.Alice, answered: map[string]bool{}}
	text := c.Want(200, c.Get("/api/v1/openapi.json")).Body
	var document struct {
		Paths   map[string]map[string]operation
		Servers []struct{ URL string }
	}
	if err := json.Unmarshal(text, &document); err != nil || document.Servers[0].URL != c.URL+"/api/v1" {
		t.Fatalf("the document has the servers %v, want %s/api/v1; error: %v", document.Servers, c.URL, err)
	}
	c.paths = document.Paths

	// Clients must accept unknown fields, but this server must not send any.
	whole := decode(t, text).(map[string]any)
	for _, s := range whole["components"].(map[string]any)["schemas"].(map[string]any) {
		if s := s.(map[string]any); s["properties"] != nil {
			s["additionalProperties"] = false
		}
	}
	c.schemas = jsonschema.NewCompiler()
	c.schemas.AssertFormat()
	if err := c.schemas.AddResource("openapi.json", whole); err != nil {
		t.Fatal(err)
	}
	return c
}

func decode(t *testing.T, data []byte) any {
	t.Helper()
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(data))
	if err != nil {
		t.Fatalf("%.300q is not JSON: %v", data, err)
	}
	return value
}

// as returns the contract for another user.
func (c contract) as(token string) *contract {
	c.token = token
	return &c
}

// template returns the path of the document that an address matches; the one with the fewest parameters.
func (c *contract) template(method, address string) (found string) {
	c.T.Helper()
	path, _, _ := strings.Cut(address, "?")
	for template, methods := range c.paths {
		_, has := methods[strings.ToLower(method)]
		pattern := regexp.MustCompile(`\{\w+\}`).ReplaceAllString(template, `[^/]+`)
		if has && regexp.MustCompile("^"+pattern+"$").MatchString(path) &&
			(found == "" || strings.Count(template, "{") < strings.Count(found, "{")) {
			found = template
		}
	}
	if found == "" {
		c.T.Fatalf("the document does not have %s %s", method, path)
	}
	return found
}

// validate checks JSON against the schema at a place of the document.
func (c *contract) validate(data []byte, place ...string) {
	c.T.Helper()
	pointer := "openapi.json#"
	for _, key := range place {
		pointer += "/" + url.PathEscape(strings.ReplaceAll(key, "/", "~1"))
	}
	s, err := c.schemas.Compile(pointer)
	if err == nil {
		err = s.Validate(decode(c.T, data))
	}
	if err != nil {
		c.T.Errorf("%v: %.1000s\n%v", place, data, err)
	}
}

// send sends a request, whose path is below /api/v1, and checks the answer against the document.
func (c *contract) send(r coordtest.Request) *coordtest.Answer {
	c.T.Helper()
	template, method := c.template(r.Method, r.Path), strings.ToLower(r.Method)
	r.Path, r.Token = "/api/v1"+r.Path, c.token
	a := c.Do(r)
	kind, _, _ := mime.ParseMediaType(a.Header.Get("Content-Type"))
	if a.Status >= 400 {
		c.validate(a.Body, "components", "responses", "Problem", "content", kind, "schema")
		return a
	}

	status := strconv.Itoa(a.Status)
	declared, found := c.paths[template][method].Responses[status]
	switch {
	case !found:
		c.T.Errorf("%s %s: the document does not have the status %d", r.Method, r.Path, a.Status)
	case declared.Content["*/*"] != nil || len(declared.Content) == 0 && len(a.Body) == 0:
	case declared.Content[kind] == nil:
		c.T.Errorf("%s %s: the type is %s, want one of %v", r.Method, r.Path, kind, slices.Sorted(maps.Keys(declared.Content)))
	case strings.HasSuffix(kind, "json"):
		c.validate(a.Body, "paths", template, method, "responses", status, "content", kind, "schema")
	}
	c.answered[method+" "+template+" "+status] = true
	return a
}

// try sends JSON, or no body for "". address is a method and a path.
func (c *contract) try(address, body string, header ...string) *coordtest.Answer {
	c.T.Helper()
	method, path, _ := strings.Cut(address, " ")
	r := coordtest.Request{Method: method, Path: path, Header: http.Header{}}
	if body != "" {
		r.Type, r.Body = "application/json", strings.NewReader(body)
	}
	if len(header) > 0 {
		r.Header.Set(header[0], header[1])
	}
	a := c.send(r)
	if body != "" && a.Status < 400 {
		c.validate([]byte(body), "paths", c.template(method, path), strings.ToLower(method), "requestBody", "content",
			"application/json", "schema")
	}
	return a
}

// call is try for a request that must have a status.
func (c *contract) call(status int, address, body string, header ...string) *coordtest.Answer {
	c.T.Helper()
	a := c.try(address, body, header...)
	if a.Status != status {
		c.T.Fatalf("%s %s: status %d, want %d: %s", address, body, a.Status, status, a.Text())
	}
	return a
}

// part is a part of a multipart form. Without a file name, it is a field.
type part struct{ name, fileName, text string }

func (c *contract) upload(status int, address string, parts ...part) *coordtest.Answer {
	c.T.Helper()
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for _, p := range parts {
		if p.fileName == "" {
			_ = form.WriteField(p.name, p.text)
			continue
		}
		w, _ := form.CreateFormFile(p.name, p.fileName)
		fmt.Fprint(w, p.text)
	}
	_ = form.Close()
	method, path, _ := strings.Cut(address, " ")
	return c.Want(status, c.send(coordtest.Request{Method: method, Path: path, Type: form.FormDataContentType(), Body: &body}))
}

func parse[T any](t *testing.T, a *coordtest.Answer) (v T) {
	t.Helper()
	if err := json.Unmarshal(a.Body, &v); err != nil {
		t.Fatalf("%.300q: %v", a.Body, err)
	}
	return v
}

// create creates a job.
func (c *contract) create(body string) userapi.SavedJob {
	c.T.Helper()
	return parse[userapi.SavedJob](c.T, c.call(201, "POST /jobs", body))
}

// complete lets the site run a job.
func (c *contract) complete(id string, outputs ...coordtest.Output) {
	c.T.Helper()
	c.Site.Complete(c.URL+"/rest/any/"+id, outputs...)
}
