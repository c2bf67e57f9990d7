package prov

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// FromDefinition makes the graph of a job definition alone, with the same statements as in the graphs of its jobs. It
// returns the errors of FromJob.
func FromDefinition(d Definition, authority string) (*Graph, error) {
	if d.Name == "" {
		return nil, fmt.Errorf("%w: a definition needs a name", ErrStatement)
	}
	b, err := newBuilder(&Job{Definition: d}, authority)
	if err != nil {
		return nil, err
	}

	b.addPlan()
	b.addPlanParts()
	for _, log := range []string{"stdout", "stderr", internalLog} {
		b.addLogDescription(log)
	}

	if b.err != nil {
		return nil, fmt.Errorf("making the provenance of definition %.40q: %w", d.Name, b.err)
	}
	return b.graph, nil
}

func (b *builder) addDefinition() {
	b.addPlan()
	b.addInfluence(b.jobID, b.planID, typeDescription)
	b.addPlanParts()
}

// addPlan adds the entity of the definition itself.
func (b *builder) addPlan() {
	d := &b.job.Definition
	var l attrList
	l.addTypes(provTerm("Plan"), voprovTerm("ActivityDescription"))
	l.addText(nameLabel, strings.TrimSpace(d.Name+" "+d.Version))
	l.addText(nameName, d.Name)
	l.addText(voprovTerm("version"), d.Version)
	l.addText(fedTerm("title"), d.Title)
	l.addText(voprovTerm("description"), d.Description)
	l.addText(voprovTerm("type"), d.Type)
	l.addText(voprovTerm("subtype"), d.Subtype)
	l.addText(voprovTerm("docurl"), d.Doc)
	l.addText(fedTerm("codeLicence"), d.CodeLicence)
	l.addText(fedTerm("resultsLicence"), d.ResultsLicence)
	for _, c := range d.Cite {
		l.addText(fedTerm("cite"), c)
	}
	l.addText(nameSHA256, d.Digest)
	b.add(Statement{Kind: Entity, ID: b.planID, Attrs: l})
}

// addPlanParts adds the people of the definition, and its parts.
func (b *builder) addPlanParts() {
	d := &b.job.Definition
	for _, p := range d.People {
		b.addPerson(p)
	}
	for _, s := range d.Software {
		b.addPartOfPlan(b.partID(PartSoftware, s.Name), softwareAttributes(&s, fedTerm("versionWanted")))
	}
	for _, c := range d.Configs {
		b.addConfigDescription(c)
	}
	for _, p := range d.Parameters {
		b.addParameterDescription(p)
	}
	for _, f := range d.Inputs {
		b.addFileDescription(PartUsed, "UsageDescription", f)
	}
	for _, f := range d.Outputs {
		b.addFileDescription(PartGenerated, "GenerationDescription", f)
	}
}

// partID returns the name of a part of the job's definition.
func (b *builder) partID(part, what string) QName {
	return DefinitionPartID(b.job.Definition.Name, b.job.Definition.Version, part, what)
}

func (b *builder) addParameterDescription(p ParameterDescription) {
	var l attrList
	l.addTypes(voprovTerm("ParameterDescription"))
	l.addText(nameName, p.Name)
	l.addText(voprovTerm("valueType"), p.Type)
	l.addText(voprovTerm("description"), p.Description)
	l.addText(voprovTerm("unit"), p.Unit)
	l.addText(voprovTerm("ucd"), p.UCD)
	l.addText(voprovTerm("utype"), p.Utype)
	l.addText(voprovTerm("min"), p.Min)
	l.addText(voprovTerm("max"), p.Max)
	if p.Secret {
		l.add(nameSecret, Boolean(true))
	} else {
		for _, o := range p.Options {
			l.add(voprovTerm("options"), String(o))
		}
		if p.Default != nil {
			l.add(voprovTerm("default"), String(*p.Default))
		}
	}
	b.addPartOfPlan(b.partID(PartParameter, p.Name), l)
}

// addPartOfPlan adds an entity and relates it to the definition.
func (b *builder) addPartOfPlan(id QName, l attrList) {
	b.add(Statement{Kind: Entity, ID: id, Attrs: l})
	b.addInfluence(b.planID, id, typeRelated)
}

// addPerson adds a person who made the definition. E-mail addresses stay out of provenance.
func (b *builder) addPerson(p Person) {
	id := PersonID(p.Name, p.ORCID)
	l := ofType(provTerm("Person"))
	l.addText(nameName, p.Name)
	l.addText(nameORCID, p.ORCID)
	b.add(Statement{Kind: Agent, ID: id, Attrs: l})

	role := p.Role
	if role == "" {
		role = "Contributor"
	}
	l = attrList{{nameVORole, String(role)}}
	if p.Contact {
		l.add(fedTerm("contact"), Boolean(true))
	}
	b.add(Statement{Kind: Attribution, Refs: []QName{b.planID, id}, Attrs: l})
}

// softwareAttributes describes a program. The caller names the attribute of the version: wanted or present.
func softwareAttributes(s *Dependency, version QName) attrList {
	l := ofType(typeSoftware)
	l.addText(nameLabel, strings.TrimSpace(s.Name+" "+s.Version))
	l.addText(nameName, s.Name)
	l.addText(version, s.Version)
	l.addText(fedTerm("image"), s.Image)
	l.addText(fedTerm("digest"), s.Digest)
	l.addText(voprovTerm("comment"), s.Comment)
	for _, p := range s.Packages {
		spec := strings.TrimRight(p.Channel+"::"+p.Name+"="+p.Version+"="+p.Build, "=")
		l.addText(fedTerm("package"), spec+" sha256:"+p.SHA256)
	}
	return l
}

func (b *builder) addConfigDescription(c ConfigDescription) {
	l := ofType(voprovTerm("ConfigFileDescription"))
	defaultType := "application/octet-stream"
	if c.Script || c.Template != "" {
		defaultType = "text/plain"
	}
	if c.Script {
		l.addTypes(typeScript)
	}
	l.addText(nameName, c.Name)
	l.addText(nameContent, cmp.Or(c.ContentType, defaultType))
	l.addText(fedTerm("template"), c.Template)
	l.addText(nameSHA256, c.SHA256)
	b.addPartOfPlan(b.partID(PartConfig, c.Name), l)
}

// addFileDescription adds the description of an input or an output: its role and, for each type that the file may
// have, a DatasetDescription.
func (b *builder) addFileDescription(part, class string, f FileDescription) {
	var l attrList
	l.addTypes(voprovTerm(class))
	l.addText(nameVORole, f.Role)
	l.addText(voprovTerm("type"), f.Usage)
	l.addText(voprovTerm("description"), f.Description)
	l.addText(voprovTerm("multiplicity"), f.Multiplicity)
	id := b.partID(part, f.Role)
	b.addPartOfPlan(id, l)

	for i, c := range f.ContentTypes {
		if c == "" {
			continue
		}
		l := ofType(voprovTerm("DatasetDescription"))
		l.addText(nameName, f.Role)
		l.addText(nameContent, c)
		file := b.fileDescriptionID(part, f, i)
		b.add(Statement{Kind: Entity, ID: file, Attrs: l})
		b.addInfluence(id, file, typeRelated)
	}
}

// fileDescriptionID returns the name of the description of the i-th type that a file of a role may have.
func (b *builder) fileDescriptionID(part string, f FileDescription, i int) QName {
	if part == PartUsed {
		part = PartUsedFile
	} else {
		part = PartGeneratedFile
	}
	if len(f.ContentTypes) == 1 {
		return b.partID(part, f.Role)
	}
	return QName{"jdl", joinDots(b.planID.Local, part, escapeInner(f.Role), strconv.Itoa(i+1))}
}

// linkFileDescription relates a file to the description of its type, if the definition has one.
func (b *builder) linkFileDescription(file QName, mediaType, part, role string, described []FileDescription) {
	for _, f := range described {
		if f.Role != role {
			continue
		}
		for i, c := range f.ContentTypes {
			// Where an output declares no type, the ending of each file gives one.
			if c != "" && c == mediaType || part == PartGenerated && c == "application/octet-stream" && mediaType != "" {
				b.addInfluence(file, b.fileDescriptionID(part, f, i), typeDescription)
				return
			}
		}
	}
}
