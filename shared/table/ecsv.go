package table

import (
	"errors"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v4"

	"consort/shared/meter"
)

// ecsvStart begins the files of Astropy's format ECSV, which describes the columns in comments, in YAML.
const ecsvStart = "# %ECSV"

// maxECSVTree is the most bytes that the header may need as a tree. A real one of the largest size needs half of it.
const maxECSVTree = 128 << 20

var errECSVNames = errors.New("the column names differ from those in the ECSV header")

// parseECSV returns the columns and the separator that the comments of an ECSV file declare.
func parseECSV(comments []string, hold *meter.Hold) ([]Column, string, error) {
	var text strings.Builder
	for _, line := range comments[min(1, len(comments)):] {
		text.WriteByte('\n') // keeps the numbers of lines in errors
		if !strings.HasPrefix(line, "##") {
			text.WriteString(strings.TrimPrefix(line[1:], " "))
		}
	}
	source := []byte(text.String())
	memory := meter.YAMLMemory(source)
	if memory > maxECSVTree {
		return nil, "", fmt.Errorf("the ECSV header needs more than %d bytes of memory", maxECSVTree)
	}
	if err := hold.Add(memory); err != nil {
		return nil, "", err
	}
	// A tree of nodes takes linear time. For a struct or a map, the library compares each key with all others.
	var document yaml.Node
	if err := yaml.Unmarshal(source, &document); err != nil {
		return nil, "", fmt.Errorf("ECSV header: %w", err)
	}
	header := new(yaml.Node)
	if len(document.Content) > 0 {
		header = document.Content[0]
	}

	var columns []Column
	for _, c := range member(header, "datatype").Content {
		if len(columns) == maxColumns {
			return nil, "", errManyColumns
		}
		datatype := member(c, "datatype").Value
		isNumber := strings.Contains(datatype, "int") || strings.HasPrefix(datatype, "float")
		columns = append(columns, Column{
			Name: member(c, "name").Value, Unit: member(c, "unit").Value, UCD: findUCD(member(c, "meta")),
			Description: member(c, "description").Value,
			Datatype:    datatype, Numeric: isNumber && member(c, "subtype").Value == "",
		})
	}
	switch delimiter := member(header, "delimiter").Value; delimiter {
	case "", " ":
		return columns, " ", nil
	case ",", "\t", ";", "|":
		return columns, delimiter, nil
	default:
		return nil, "", fmt.Errorf("ECSV header: unknown delimiter %.20q", delimiter)
	}
}

// member returns the value of a key in a mapping, or an empty node. It follows an alias only to a scalar, because many
// aliases of one large node would multiply the work.
func member(mapping *yaml.Node, key string) *yaml.Node {
	for i := 0; mapping.Kind == yaml.MappingNode && i+1 < len(mapping.Content); i += 2 {
		switch value := mapping.Content[i+1]; {
		case mapping.Content[i].Value != key || value.Tag == "!!null":
		case value.Alias == nil:
			return value
		case value.Alias.Kind == yaml.ScalarNode:
			return value.Alias
		}
	}
	return new(yaml.Node)
}

// findUCD reads a mapping, or the list of mappings that Astropy writes to keep their order.
func findUCD(meta *yaml.Node) string {
	for _, mapping := range append([]*yaml.Node{meta}, meta.Content...) {
		if ucd := member(mapping, "ucd").Value; ucd != "" {
			return ucd
		}
	}
	return ""
}
