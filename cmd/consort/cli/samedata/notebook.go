package samedata

import (
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"regexp"
)

var notebookStart = regexp.MustCompile(`^\{\s*"cells":\s*\[\s*\{\s*"(attachments|cell_type)"`)

func (s *source) isNotebook() bool {
	head, _ := s.Peek(100)
	return notebookStart.Match(head)
}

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

func compareNotebooks(x, y *source) Result {
	a, b := readNotebook(x), readNotebook(y)
	if a == nil || len(a) != len(b) {
		return bytesDiffer
	}
	for i := range a {
		if !reflect.DeepEqual(a[i], b[i]) && i == len(a)-1 {
			return different("the metadata of the notebooks differ")
		} else if !reflect.DeepEqual(a[i], b[i]) {
			return different("cell %d differs", i+1)
		}
	}
	return remarks{"the ids and times of cells"}.result()
}
