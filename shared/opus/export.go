package opus

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/xml"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"consort/shared/config"
	"consort/shared/definition"
	vo "consort/shared/votable"
)

// Export converts a definition into a job description. An imported one has its old names. As long as nothing was
// edited, it is the description that was imported.
func Export(b *definition.Bundle) ([]byte, Report, error) {
	if text, report, err := exportOriginal(b); text != nil || err != nil {
		return text, report, err
	}
	var report Report
	if err := report.addLostKeys(b); err != nil {
		return nil, nil, err
	}
	d := b.Definition
	head := headParams(d, &report)
	script, err := exportScript(b, &report)
	if err != nil {
		return nil, nil, err
	}
	job := group{
		Name: namesOf(d).Name, Type: "meta", UType: descriptionType, Description: cmp.Or(d.Description, d.Title),
		Params: append(head, textParam("script", script, "")),
		Groups: []group{exportParameters(d, &report), exportInputs(d), exportOutputs(d)},
	}
	text, err := xml.MarshalIndent(votable{
		Namespace: "http://www.ivoa.net/xml/VOTable/v1.3", Version: "1.4", Resources: []group{job},
	}, "", "  ")
	return append(text, '\n'), report, err // OPUS cannot read a file that declares its encoding
}

func isAsImported(b *definition.Bundle) bool {
	original := b.File(DescriptionFile)
	if b.Definition.Opus == nil || original == nil || original.Size > MaxDescription {
		return false
	}
	text, files := b.File(definition.MainFile).Data, b.ByPath()
	lastLine := bytes.LastIndexByte(bytes.TrimSuffix(text, []byte("\n")), '\n') + 1
	maps.Copy(files, definition.NewFiles(map[string][]byte{definition.MainFile: text[:lastLine]}))
	return string(text[lastLine:]) == checksumLine(files)
}

// exportOriginal returns the description that was imported, or nil if it does not describe the definition any more.
func exportOriginal(b *definition.Bundle) (text []byte, report Report, err error) {
	if !isAsImported(b) {
		return nil, nil, nil
	}
	if text, err = b.File(DescriptionFile).Bytes(); err != nil {
		return nil, nil, err
	}
	job, damage := readJob(text)
	if damage != nil { // somebody has edited it
		return nil, nil, nil
	}
	sum := sha256.Sum256([]byte(withoutCR(job.param("script").Value)))
	if hex.EncodeToString(sum[:]) != b.File(ScriptFile).SHA256 {
		report.add("this is the description as it was imported; its script differs from %s, which is the script "+
			"that Consort runs", ScriptFile)
	}
	return text, report, nil
}

func textParam(name, text, utype string) param {
	return param{Name: name, Value: text, Datatype: "char", ArraySize: "*", UType: utype}
}

func headParams(d *definition.Definition, report *Report) []param {
	var contact definition.Person
	if len(d.People) > 0 {
		contact = d.People[max(0, slices.IndexFunc(d.People, func(p definition.Person) bool { return p.Contact }))]
	}
	if len(d.People) > 1 {
		report.add("people: only %s is kept, as the contact", contact.Name)
	}
	seconds := strconv.Itoa(int(d.Duration.Default.Std().Seconds()))
	return []param{
		textParam("doculink", d.Doc, descriptionType+".doculink"),
		textParam("type", d.Type, descriptionType+".type"),
		textParam("subtype", d.Subtype, descriptionType+".subtype"),
		textParam("version", d.Version, descriptionType+".version"),
		textParam("contact_name", contact.Name, "voprov:Agent.name"),
		textParam("contact_email", contact.Email, "voprov:Agent.email"),
		{Name: "executionDuration", Value: seconds, Datatype: "int", UType: "uws:Job.executionDuration"},
		{Name: "quote", Value: seconds, Datatype: "int", UType: "uws:Job.quote"},
	}
}

func exportParameters(d *definition.Definition, report *Report) group {
	g := group{Name: parametersGroup}
	for _, p := range d.Parameters {
		if p.Secret {
			report.add("parameter %s is left out: OPUS would not keep it secret", p.Name)
			continue
		}
		out := textParam(OldField(d, p.Name), strings.Join(p.Default, " "), p.UType)
		about := vo.Field{Unit: p.Unit, UCD: p.UCD, Description: cmp.Or(p.Description, p.Title)}.Standard()
		out.XType, out.Unit, out.UCD, out.Description = p.XType, about.Unit, about.UCD, about.Description
		if isTyped(&p) {
			out.Datatype, out.ArraySize = string(p.Type), p.ArraySize
		} else if !p.Type.Textual() {
			report.add("parameter %s becomes text: VOTable cannot write its default as one %s", p.Name, p.Type)
		}
		if !p.Required && p.Group != "required" {
			out.Type = optional
		}
		if p.Min != "" || p.Max != "" || len(p.Options) > 0 {
			out.Values = &values{Min: valueOrNil(string(p.Min)), Max: valueOrNil(string(p.Max))}
		}
		for _, o := range p.Options {
			out.Values.Options = append(out.Values.Options, value{o.Value})
		}
		g.Params = append(g.Params, out)
	}
	return g
}

// isTyped reports whether a PARAM with the parameter's own type can have its default, which must keep its spelling.
func isTyped(p *definition.Parameter) bool {
	if p.Type.Textual() || len(p.Default) > 1 {
		return false
	}
	for word := range strings.FieldsSeq(strings.Join(p.Default, " ")) {
		_, err := strconv.ParseFloat(word, 64)
		if p.Type == definition.Boolean {
			_, err = strconv.ParseBool(word)
		}
		if err != nil {
			return false
		}
	}
	return true
}

func valueOrNil(text string) *value {
	if text == "" {
		return nil
	}
	return &value{text}
}

func exportInputs(d *definition.Definition) group {
	g := group{Name: usedGroup}
	for _, in := range d.Inputs {
		usual, url := cmp.Or(in.Default, in.File), cmp.Or(strings.ReplaceAll(in.URL, "{ID}", "$ID"), uploadURL)
		if in.InWorkFolder() || in.AsText {
			usual = in.Default
		}
		if in.AsText {
			url = ""
		}
		g.Groups = append(g.Groups, group{
			Name: OldField(d, in.Name), UType: "voprov:UsedDescription", Description: cmp.Or(in.Description, in.Title),
			Params: []param{
				textParam("multiplicity", in.Multiplicity.String(), "voprov:UsedDescription.multiplicity"),
				textParam("default", usual, "voprov:Entity.id"),
				textParam("content_type", strings.Join(in.ContentType, ", "), "voprov:EntityDescription.content_type"),
				textParam("url", url, "voprov:EntityDescription.url"),
			},
		})
	}
	return g
}

// exportOutputs puts the main output first. In OPUS, a result has the name of the parameter that names its file.
func exportOutputs(d *definition.Definition) group {
	g := group{Name: generatedGroup}
	for _, o := range d.Outputs {
		at := len(g.Groups)
		if o.Main {
			at = 0
		}
		g.Groups = slices.Insert(g.Groups, at, group{
			Name: cmp.Or(OldField(d, o.NameFrom), OldResult(d, o.Name)), UType: "voprov:WasGeneratedBy",
			Description: cmp.Or(o.Description, o.Title),
			Params: []param{
				textParam("multiplicity", o.Multiplicity.String(), "voprov:WasGeneratedByDescription.multiplicity"),
				textParam("default", o.File, "voprov:Entity.id"),
				textParam("content_type", o.ContentType, "voprov:EntityDescription.content_type"),
			},
		})
	}
	return g
}

// addLostKeys reports the keys that the author has written and OPUS does not have.
func (r *Report) addLostKeys(b *definition.Bundle) error {
	written, err := config.Locate(b.File(definition.MainFile).Data)
	if err != nil {
		return err
	}
	add := func(where, prefix string, keys ...string) {
		keys = slices.DeleteFunc(keys, func(key string) bool { return !written.Has(prefix + key) })
		if len(keys) > 0 {
			r.add("%s: left out, because OPUS has no such keys: %s", where, strings.Join(keys, ", "))
		}
	}

	d := b.Definition
	add("job", "", "title", "aliases", "cite", "licence", "config", "software", "packages", "resources",
		"duration.max", "retention",
		"retry", "run.launcher", "run.exit")
	for i, p := range d.People {
		add(p.Name, fmt.Sprintf("people[%d].", i), "role", "orcid")
	}
	for i, p := range d.Parameters {
		add("parameter "+p.Name, fmt.Sprintf("parameter[%d].", i), "title", "group", "pattern", "max_length", "multiplicity")
	}
	for i, in := range d.Inputs {
		add("input "+in.Name, fmt.Sprintf("input[%d].", i), "title", "usage", "required", "max_size", "unpack", "from",
			"example", "edit", "schema")
	}
	for i, o := range d.Outputs {
		add("output "+o.Name, fmt.Sprintf("output[%d].", i), "title", "usage", "derived_from", "values", "value")
	}
	return nil
}
