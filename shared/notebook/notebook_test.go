package notebook

import (
	"strings"
	"testing"

	"consort/shared/testenv"
)

// FuzzParse checks that Memory is enough. Lists that grow allocate several times what they hold in the end.
func FuzzParse(f *testing.F) {
	f.Add([]byte(`{"nbformat": 4, "cells": [{"cell_type": "code", "source": ["a", "b"], "metadata": {"tags": ["t"]},
		"outputs": [{"output_type": "error", "traceback": ["c"], "data": {"text/plain": "d", "e": {}}}]}]}`))
	f.Add([]byte(`{"nbformat": 4, "cells": [` + strings.Repeat("1,", 2000) + `{"outputs": [null]}]}`))
	f.Add([]byte(`{"nbformat": 4, "cells": [{"outputs": [` + strings.Repeat("null,", 3000) + `{}]}]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		testenv.CheckAllocations(t, 64<<10+5*Memory(data), func() {
			if n, err := Parse(data); err == nil && (n.Format != 4 || n.Language() == "") {
				t.Errorf("got %+v, want format 4 and a language", n)
			}
		})
	})
}

func TestParseErrors(t *testing.T) {
	for text, want := range map[string]string{
		`{"cells": [`:                           "not valid JSON near byte 11",
		`[]`:                                    "not a JSON object",
		`{"cells": [{}, 1]}`:                    "the value at /cells/1 has the wrong type",
		`{"cells": [{"execution_count": "x"}]}`: "the value at /cells/0/execution_count has the wrong type",
	} {
		if _, err := Parse([]byte(text)); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}
