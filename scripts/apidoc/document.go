package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"consort/coordinator/api/jsonapi"
	"consort/coordinator/api/route"
	"consort/shared/definition"
	"consort/shared/userapi"
)

type object = map[string]any

const jsonType = "application/json"

// document returns the OpenAPI document.
func document(groups []route.Group, t *types) object {
	paths, tags := map[string]object{}, []object{}
	for _, g := range groups {
		tags = append(tags, object{"name": g.Title})
		for _, r := range g.Routes {
			path := templateOf(r)
			if paths[path] == nil {
				paths[path] = object{}
			}
			paths[path][strings.ToLower(r.Method)] = operation(r, g.Title, t)
		}
	}
	problem := object{
		"description": "An error",
		"content":     object{userapi.ProblemType: object{"schema": t.of(userapi.Problem{})}},
	}
	return object{
		"openapi": "3.1.0",
		"info": object{
			"title": "Consort", "version": "1",
			"description": "Run codes on the clusters of several observatories. Later versions add routes and fields.",
		},
		"servers":  []object{{"url": userapi.APIPrefix}},
		"security": []object{{"token": []string{}}, {"basic": []string{}}, {}},
		"tags":     tags,
		"paths":    paths,
		"components": object{
			"schemas":   t.named,
			"responses": object{"Problem": problem},
			"securitySchemes": object{
				"token": object{"type": "http", "scheme": "bearer"},
				"basic": object{"type": "http", "scheme": "basic", "description": "A user's name, with a token or password"},
			},
		},
	}
}

var pathParameter = regexp.MustCompile(`([^/]+)/:([^/]+)`)

// templateOf returns the path of a route with its parameters in braces.
func templateOf(r *route.Route) string { return pathParameter.ReplaceAllString(r.Path, "$1/{$2}") }

func pathParameters(r *route.Route) (all []route.Parameter) {
	for _, m := range pathParameter.FindAllStringSubmatch(r.Path, -1) {
		all = append(all, route.Text(m[2], jsonapi.PathParameters[m[0]]).Required())
	}
	return all
}

func checkPaths(groups []route.Group) error {
	for _, g := range groups {
		for _, r := range g.Routes {
			for _, p := range pathParameters(r) {
				if p.About == "" {
					return fmt.Errorf("%s: jsonapi.PathParameters does not describe %s", r.Path, p.Name)
				}
			}
		}
	}
	return nil
}

// place is where a request has some parameters.
type place struct {
	name       string
	parameters []route.Parameter
}

func placesOf(r *route.Route) []place {
	return []place{{"path", pathParameters(r)}, {"query", r.Query}, {"header", r.Headers}}
}

func operation(r *route.Route, tag string, t *types) object {
	responses := object{"default": object{"$ref": "#/components/responses/Problem"}}
	for _, a := range r.Answers {
		responses[strconv.Itoa(a.Status)] = response(a, t)
	}
	op := object{"operationId": r.ID, "summary": r.Summary, "tags": []string{tag}, "responses": responses}
	if r.Details != "" {
		op["description"] = r.Details
	}

	var parameters []object
	for _, in := range placesOf(r) {
		for _, p := range in.parameters {
			one := described(p)
			one["name"], one["in"] = p.Name, in.name
			parameters = append(parameters, one)
		}
	}
	if parameters != nil {
		op["parameters"] = parameters
	}
	if content := bodyContent(r, t); len(content) > 0 {
		op["requestBody"] = object{"required": !r.BodyIsOptional, "content": content}
	}
	return op
}

// described returns what parameters and headers of answers have in common.
func described(p route.Parameter) object {
	schema := object{"type": p.Type}
	if p.Many {
		schema = object{"type": "array", "items": schema}
	}
	all := object{"description": p.About, "schema": schema}
	if p.IsRequired {
		all["required"] = true
	}
	return all
}

// file is the schema of any bytes. OpenAPI 3.1 needs no format for them, but generators of clients do.
var file = object{"type": "string", "format": "binary"}

func bodyContent(r *route.Route, t *types) object {
	content := object{}
	if r.Body != nil {
		content[jsonType] = object{"schema": t.of(r.Body)}
	}
	form := object{"type": "object", "description": filesText[r.Files], "additionalProperties": file}
	switch r.Files {
	case route.FilesOfJob:
		form["properties"] = object{userapi.RequestPart: t.of(r.Body)}
		content["multipart/form-data"] = object{
			"schema": form, "encoding": object{userapi.RequestPart: object{"contentType": jsonType}},
		}
	case route.FilesByPath:
		content["multipart/form-data"] = object{"schema": form}
	case route.PieceOfFile:
		content[userapi.PieceType] = object{"schema": file}
	case route.OneFile:
		content["application/octet-stream"] = object{"schema": file}
	}
	return content
}

var filesText = map[string]string{
	route.FilesOfJob: "With files, a multipart form: the JSON in the part " + userapi.RequestPart +
		", then a part for each file, named as its input.",
	route.FilesByPath: "A multipart form with a part for each file, named by its path.",
	route.PieceOfFile: "The bytes, as " + userapi.PieceType + ".",
	route.OneFile:     "The bytes of the file.",
}

// mediaTypes returns the types of an answer, without their parameters.
func mediaTypes(a route.Answer) (all []string) {
	for _, whole := range a.Types {
		kind, _, _ := strings.Cut(whole, ";")
		all = append(all, kind)
	}
	if all == nil && a.JSON != nil {
		return []string{jsonType}
	}
	return all
}

func response(a route.Answer, t *types) object {
	all := object{"description": http.StatusText(a.Status)}
	content, headers := object{}, object{}
	for _, kind := range mediaTypes(a) {
		switch {
		case a.JSON != nil:
			content[kind] = object{"schema": t.of(a.JSON)}
		case strings.HasPrefix(kind, "text/"):
			content[kind] = object{"schema": object{"type": "string"}}
		case strings.HasSuffix(kind, "json"):
			content[kind] = object{"schema": object{"type": "object"}}
		default:
			content[kind] = object{"schema": file}
		}
	}
	for _, h := range a.Headers {
		headers[h.Name] = described(h)
	}
	if len(content) > 0 {
		all["content"] = withAnyFile(content)
	}
	if len(headers) > 0 {
		all["headers"] = headers
	}
	return all
}

// withAnyFile lists application/octet-stream first if an answer can be a binary file. A generator such as
// openapi-python-client knows no other type of file, and reads every answer as the first type that it knows.
func withAnyFile(content object) any {
	isBinary := func(kind string) bool { return !strings.HasPrefix(kind, "text/") && !strings.HasSuffix(kind, "json") }
	kinds := slices.Sorted(maps.Keys(content))
	if !slices.ContainsFunc(kinds, isBinary) {
		return content
	}

	all := orderedObject{{definition.AnyType, object{"schema": file}}}
	for _, kind := range kinds {
		if kind != definition.AnyType {
			all = append(all, member{kind, content[kind]})
		}
	}
	return all
}

// orderedObject is a JSON object whose members keep their order.
type orderedObject []member

type member struct {
	name  string
	value any
}

func (o orderedObject) MarshalJSON() ([]byte, error) {
	var members []string
	for _, m := range o {
		value, err := json.Marshal(m.value)
		if err != nil {
			return nil, err
		}
		members = append(members, strconv.Quote(m.name)+":"+string(value))
	}
	return []byte("{" + strings.Join(members, ",") + "}"), nil
}
