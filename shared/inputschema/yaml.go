package inputschema

import (
	"bytes"
	"io"

	"go.yaml.in/yaml/v4"

	"consort/shared/meter"
	"consort/shared/usertext"
	"consort/shared/yamlerror"
)

// maxTree is the most bytes that the tree of a file may need.
const maxTree = 200 << 20

// parseYAML returns the only document of a text.
func parseYAML(hold *meter.Hold, text []byte) (*yaml.Node, *Mistake) {
	if memory := meter.YAMLMemory(text); memory > maxTree || hold.Add(memory) != nil {
		return nil, &Mistake{Why: "has too many of the characters , : - ? [ and { to be checked as YAML"}
	}

	root := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null"}
	for decoder, n := yaml.NewDecoder(bytes.NewReader(text)), 0; ; n++ {
		var next yaml.Node
		switch err := decoder.Decode(&next); {
		case err == io.EOF:
			return root, nil
		case err != nil:
			return nil, notYAML(yamlerror.Locate(text, err))
		case n > 0:
			return nil, notYAML(next.Line, "a second YAML document begins here; the file must have only one")
		}
		root = next.Content[0]
	}
}

func notYAML(line int, why string) *Mistake {
	return &Mistake{Line: line, Why: "not valid YAML: " + usertext.ShortenBytes(why, 200)}
}
