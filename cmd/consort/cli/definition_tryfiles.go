//go:build linux

package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"consort/agent"
	"consort/shared/definition"
	"consort/shared/inputschema"
)

// ownFile returns a file of a definition as the file of an input.
func ownFile(b *definition.Bundle, input, file string) agent.TryFile {
	data := b.File(file).Data
	content := io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
	return agent.TryFile{Input: input, Name: path.Base(file), Content: content}
}

// addExamples gives each input and parameter its example, unless it is given.
func addExamples(job *agent.TryJob) error {
	d := job.Bundle.Definition
	if !d.HasExample() {
		return fmt.Errorf("no input of %s has an example in its %s", d.Name, definition.MainFile)
	}
	given := slices.Collect(maps.Keys(job.Values))
	for _, f := range job.Files {
		given = append(given, f.Input)
	}
	isGiven := func(name string) bool {
		return slices.ContainsFunc(given, func(other string) bool { return strings.EqualFold(name, other) })
	}
	for _, p := range d.Parameters {
		if p.Example != nil && !isGiven(p.Name) {
			job.Values[p.Name] = []string{*p.Example}
		}
	}
	for _, in := range d.Inputs {
		if in.Example != "" && !isGiven(in.Name) {
			job.Files = append(job.Files, ownFile(job.Bundle, in.Name, in.Example))
		}
	}
	return nil
}

// checkSchemas returns the mistakes for which a coordinator would refuse the files of a job.
func checkSchemas(job *agent.TryJob) error {
	var all []error
	for _, f := range job.Files {
		in := job.Bundle.Definition.Input(f.Input)
		if in == nil || in.Schema == "" || f.Folder {
			continue
		}
		schema, err := inputschema.Compile(context.Background(), in, job.Bundle.ByPath())
		if err != nil {
			return err
		}
		mistakes, err := schema.CheckFrom(context.Background(), io.NewSectionReader(f.Content, 0, f.Content.Size()))
		if err != nil {
			return fmt.Errorf("read %s: %w", f.Name, err)
		}
		for _, m := range mistakes {
			all = append(all, fmt.Errorf("%s: %s, %w", in.Name, f.Name, m))
		}
	}
	return errors.Join(all...)
}
