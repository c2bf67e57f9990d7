// Apidoc writes the OpenAPI document of the JSON API and its reference in the manual, from the declarations of the
// routes and the types of package userapi with their comments. scripts/generate runs it in the top folder.
//
// Usage: apidoc DOCUMENT REFERENCE
package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"consort/coordinator/api/jsonapi"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "apidoc:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) != 2 {
		return errors.New("usage: apidoc DOCUMENT REFERENCE")
	}
	types, err := newTypes()
	if err != nil {
		return err
	}
	groups := jsonapi.New(jsonapi.Config{}).Routes()
	if err := checkPaths(groups); err != nil {
		return err
	}

	var text bytes.Buffer
	e := json.NewEncoder(&text)
	e.SetIndent("", " ")
	if err := e.Encode(document(groups, types)); err != nil {
		return err
	}
	return errors.Join(write(args[0], text.Bytes()), write(args[1], reference(groups, types)))
}

func write(path string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o644)
}
