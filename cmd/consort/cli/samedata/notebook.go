package samedata

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"

	"consort/shared/lazyregexp"
)

var notebookStart = lazyregexp.New(`^\{\s*"cells":\s*\[\s*\{\s*"(attachments|cell_type)"`)

// readNotebook returns the cells without their ids and times, and then the rest. It returns nil if it cannot.
func readNotebook(s *source) (parts []any) {
	var doc map[string]any
	in := json.NewDecoder(io.LimitReader(s, maxTokenBytes))
	if in.UseNumber(); in.Decode(&doc) != nil || in.Decode(new(any)) != io.EOF {
		return nil
	}
	parts, _ = doc["cells"].([]any)
	delete(doc, "cells")
	parts = append(parts, doc)
	for _, part := range parts {
		cell, _ := part.(map[string]any)
		metadata, _ := cell["metadata"].(map[string]any)
		delete(cell, "id")
		delete(metadata, "execution")
		delete(metadata, "papermill")
		joinStreams(cell)
	}
	return parts
}

// joinStreams joins the pieces of a printed text, which depend on the timing of the kernel.
func joinStreams(cell map[string]any) {
	outputs, _ := cell["outputs"].([]any)
	printed, others := map[string][]byte{}, []any{}
	for _, o := range outputs {
		output, _ := o.(map[string]any)
		name, _ := output["name"].(string)
		lines, isStream := output["text"].([]any)
		for _, line := range lines {
			printed[name] = fmt.Append(printed[name], line)
		}
		if !isStream {
			others = append(others, o)
		}
	}
	if outputs != nil {
		cell["outputs"] = append(others, printed)
	}
}

func (c *comparer) compareNotebooks(x, y *source) Result {
	a, b := readNotebook(x), readNotebook(y)
	if a == nil || len(a) != len(b) {
		return bytesDiffer
	}

	result := remarks{"cell ids or execution times"}.result()
	for i := range a {
		hasChanged := false
		onlyNumbers := equalJSON(a[i], b[i], func(p, q string) bool {
			hasChanged = true
			return c.compareWords(p, q)
		})
		switch {
		case onlyNumbers && !hasChanged:
		case i == len(a)-1:
			result.worsen(different("the notebooks' metadata differ"))
		default:
			result.worsen(changed(onlyNumbers, "cell %d differs", i+1))
		}
	}
	return result
}

// equalJSON compares two parts of notebooks. It calls accept for the texts and numbers that differ.
func equalJSON(a, b any, accept func(p, q string) bool) bool {
	equal := func(p, q any) bool { return equalJSON(p, q, accept) }
	switch p := a.(type) {
	case map[string]any:
		q, ok := b.(map[string]any)
		return ok && maps.EqualFunc(p, q, equal)
	case []any:
		q, ok := b.([]any)
		return ok && slices.EqualFunc(p, q, equal)
	case map[string][]byte: // of joinStreams
		q, ok := b.(map[string][]byte)
		return ok && maps.EqualFunc(p, q, func(x, y []byte) bool { return equal(string(x), string(y)) })
	case json.Number:
		q, ok := b.(json.Number)
		return ok && equal(string(p), string(q))
	case string:
		q, ok := b.(string)
		return ok && (p == q || accept(p, q))
	}
	return a == b
}
