package opus

import (
	"cmp"
	"strings"

	"consort/shared/definition"
)

// Description is a job description with the keys that OPUS has in JSON. All values are text.
type Description struct {
	Attributes                  map[string]string // name, annotation, version, script and so on
	Parameters, Used, Generated []Entry
}

// Entry is a parameter, an input or a result of a Description.
type Entry struct {
	Name       string
	Attributes map[string]string
}

// Describe returns the description that Export writes, with the name and the script that the code has.
func Describe(b *definition.Bundle) (*Description, error) {
	text, _, err := Export(b)
	if err != nil {
		return nil, err
	}
	job, err := readJob(text)
	if err != nil {
		return nil, err
	}
	script, err := Script(b)
	if err != nil {
		return nil, err
	}

	d := &Description{Attributes: attributesOf(job)}
	d.Attributes["name"] = namesOf(b.Definition).Name
	if withoutCR(d.Attributes["script"]) != script {
		d.Attributes["script"] = script
	}
	parameters := job.group(parametersGroup)
	for _, p := range parameters.Params {
		d.Parameters = append(d.Parameters, describeParameter(p))
	}
	for _, g := range job.group(usedGroup).Groups {
		e := describeFile(g, parameters.param(g.Name))
		e.Attributes["datatype"], e.Attributes["url"] = schemaType(parameters.param(g.Name)), g.param("url").Value
		d.Used = append(d.Used, e)
	}
	for _, g := range job.group(generatedGroup).Groups {
		d.Generated = append(d.Generated, describeFile(g, parameters.param(g.Name)))
	}
	return d, nil
}

func attributesOf(g group) map[string]string {
	all := map[string]string{"annotation": g.Description}
	for _, p := range g.Params {
		all[p.Name] = p.Value
	}
	return all
}

// describeFile describes an input or a result. p is the parameter with the same name, or empty.
func describeFile(g group, p param) Entry {
	all := attributesOf(g)
	all["annotation"] = cmp.Or(all["annotation"], p.Description)
	if _, isSet := all["default"]; !isSet {
		all["default"] = p.Value
	}
	return Entry{g.Name, all}
}

func describeParameter(p param) Entry {
	all := map[string]string{
		"datatype": schemaType(p), "required": "true", "default": p.Value,
		"unit": p.Unit, "ucd": p.UCD, "utype": p.UType, "annotation": p.Description,
	}
	if p.Type == optional {
		all["required"] = "false"
	}
	if v := p.Values; v != nil {
		if v.Min != nil {
			all["min"] = v.Min.Text
		}
		if v.Max != nil {
			all["max"] = v.Max.Text
		}
		var options []string
		for _, o := range v.Options {
			options = append(options, o.Text)
		}
		all["options"] = strings.Join(options, ",")
	}
	return Entry{p.Name, all}
}

// schemaType returns the type of a parameter as OPUS names it in JSON.
func schemaType(p param) string {
	switch kind := p.kind(); {
	case p.XType == fileType:
		return "file"
	case kind == definition.Int:
		return "xs:integer"
	default:
		return "xs:" + string(kind)
	}
}
