package prov

import "slices"

// Model is the data model of a document.
type Model string

// The two models of documents.
const (
	// W3C is PROV-DM. Classes of the IVOA model appear as types and attributes of its vocabulary.
	W3C Model = "W3C"
	// IVOA is the IVOA Provenance Data Model 1.0 (recommendation of 2020-04-11). Its classes are kinds of statements,
	// in addition to those of PROV-DM.
	IVOA Model = "IVOA"
)

// section is one kind of statements in the documents of a model: one key of a JSON document, or one table.
type section struct {
	name string // of the key and the table
	kind Kind   // of the statements in the graph
	// voprovClass is the class that the statements have as prov:type. A section without one contains the statements of
	// its kind that no other section contains.
	voprovClass string
	class       string // in the IVOA model; empty if only PROV-DM has it
	description string
	// referenceNames replace the names that PROV-DM has for the formal references.
	referenceNames []QName
	fields         []modelField
	links          []linkColumn
}

// modelField is an attribute that a model knows in a section.
type modelField struct {
	name string // in the model
	// sources are the attributes of the graph that may contain it. The first one that has a value is used.
	sources []QName
	key     QName // in JSON
	occurs  occurrence
	ucd     string
	// accepts shows which values are permitted. If it is nil, all are.
	accepts func(Value) bool
}

// occurrence is how often a field may occur in a statement.
type occurrence uint8

const (
	optional  occurrence = iota // zero or one
	required                    // exactly one; a default replaces a missing one
	repeated                    // any number
	timestamp                   // zero or one time
	firstOnly                   // only the first value; further ones are free attributes
)

// linkColumn shows a relation of the graph as a column of the statement where it starts.
type linkColumn struct {
	name string
	kind linkKind
}

type linkKind uint8

const (
	toDescription       linkKind = iota + 1 // from an entity or activity to its description
	toParentDescription                     // from a part of an activity description to the whole
	toParameterValue                        // from a parameter to the entity that is its value
	toParameter                             // from a configuration relation to its parameter
	toConfigFile                            // from a configuration relation to its file
)

// sections lists the sections of the documents of a model, in order.
func sections(m Model) []section {
	if m == IVOA {
		return ivoaSections
	}
	return w3cSections
}

var w3cSections = func() []section {
	var all []section
	for k := Entity; k <= lastKind; k++ {
		s := section{name: k.String(), kind: k, description: "PROV-DM: " + provO[k].class}
		if !signatures[k].isBare {
			for _, name := range xmlOrder {
				if a := (Attr{name, String("")}); placedName(k, &a) == name {
					s.fields = append(s.fields, modelField{
						name: name.Local, sources: []QName{name}, key: name, occurs: firstOnly, ucd: fieldUCDs[name.Local],
					})
				}
			}
		}
		all = append(all, s)
	}
	return all
}()

var ivoaSections = []section{
	{
		name: "entity", kind: Entity, class: "Entity",
		description: "Entities that are neither datasets nor values, collections among them",
		fields:      entityFields,
		links:       []linkColumn{{"entityDescription", toDescription}},
	},
	{
		name: "datasetEntity", kind: Entity, voprovClass: "DatasetEntity", class: "DatasetEntity",
		description: "Datasets",
		fields:      entityFields,
		links:       []linkColumn{{"entityDescription", toDescription}},
	},
	{
		name: "valueEntity", kind: Entity, voprovClass: "ValueEntity", class: "ValueEntity",
		description: "Values",
		fields:      append([]modelField{valueField}, entityFields...),
		links:       []linkColumn{{"entityDescription", toDescription}},
	},
	{
		name: "activity", kind: Activity, class: "Activity",
		description: "Activities: jobs, their attempts and transfers",
		fields:      voFields("name", "comment"),
		links:       []linkColumn{{"activityDescription", toDescription}},
	},
	{
		name: "agent", kind: Agent, class: "Agent",
		description: "Persons, organizations and programs",
		fields:      agentFields(),
	},
	{
		name: "activityDescription", kind: Entity, voprovClass: "ActivityDescription", class: "ActivityDescription",
		description: "Descriptions of jobs",
		fields:      voFields("name!", "version", "description", "docurl", "type", "subtype"),
	},
	{
		name: "usageDescription", kind: Entity, voprovClass: "UsageDescription", class: "UsageDescription",
		description: "Descriptions of inputs",
		fields:      voFields("role!", "description", "type", "multiplicity"),
		links:       []linkColumn{{"activityDescription", toParentDescription}},
	},
	{
		name: "generationDescription", kind: Entity, voprovClass: "GenerationDescription", class: "GenerationDescription",
		description: "Descriptions of results",
		fields:      voFields("role!", "description", "type", "multiplicity"),
		links:       []linkColumn{{"activityDescription", toParentDescription}},
	},
	{
		name: "entityDescription", kind: Entity, voprovClass: "EntityDescription", class: "EntityDescription",
		description: "Descriptions of entities",
		fields:      voFields("name!", "description", "docurl", "type"),
	},
	{
		name: "datasetDescription", kind: Entity, voprovClass: "DatasetDescription", class: "DatasetDescription",
		description: "Descriptions of datasets",
		fields:      voFields("name!", "contentType!", "description", "docurl", "type"),
	},
	{
		name: "valueDescription", kind: Entity, voprovClass: "ValueDescription", class: "ValueDescription",
		description: "Descriptions of values",
		fields:      voFields("name!", "valueType!", "unit", "ucd", "utype", "description", "docurl", "type"),
	},
	{
		name: "parameterDescription", kind: Entity, voprovClass: "ParameterDescription", class: "ParameterDescription",
		description: "Descriptions of parameters",
		fields: voFields("name!", "valueType!", "unit", "ucd", "utype", "min", "max", "default", "options*",
			"description"),
		links: []linkColumn{{"activityDescription", toParentDescription}},
	},
	{
		name: "configFileDescription", kind: Entity, voprovClass: "ConfigFileDescription", class: "ConfigFileDescription",
		description: "Descriptions of configuration files",
		fields:      voFields("name!", "contentType!", "description"),
		links:       []linkColumn{{"activityDescription", toParentDescription}},
	},
	{
		name: "parameter", kind: Entity, voprovClass: "Parameter", class: "Parameter",
		description: "Parameters as given to jobs",
		fields:      append(voFields("name!"), valueField),
		links:       []linkColumn{{"parameterDescription", toDescription}, {"valueEntity", toParameterValue}},
	},
	{
		name: "configFile", kind: Entity, voprovClass: "ConfigFile", class: "ConfigFile",
		description: "Configuration files and scripts of jobs",
		fields: append(voFields("name!", "comment"),
			modelField{name: "location", sources: []QName{nameLocation, voprovTerm("location")}, key: nameLocation,
				occurs: optional, ucd: "meta.ref.url"}),
		links: []linkColumn{{"configFileDescription", toDescription}},
	},
	{
		name: "wasGeneratedBy", kind: Generation, class: "WasGeneratedBy",
		description: "Which activity made an entity",
		fields:      voFields("role", "generationDescription"),
	},
	{
		name: "used", kind: Usage, class: "Used",
		description: "Which entities an activity used",
		fields:      voFields("role", "usageDescription"),
	},
	{
		name: "wasInformedBy", kind: Communication,
		description: "Which activity depends on another",
	},
	{
		name: "wasStartedBy", kind: Start,
		description: "What started an activity",
		fields:      voFields("role"),
	},
	{
		name: "wasEndedBy", kind: End,
		description: "What ended an activity",
		fields:      voFields("role"),
	},
	{
		name: "wasInvalidatedBy", kind: Invalidation,
		description: "What ended an entity",
		fields:      voFields("role"),
	},
	{
		name: "wasDerivedFrom", kind: Derivation,
		description: "Which entity comes from another",
	},
	{
		name: "wasAttributedTo", kind: Attribution, class: "WasAttributedTo",
		description: "Who is responsible for an entity",
		fields:      voFields("role"),
	},
	{
		name: "wasAssociatedWith", kind: Association, class: "WasAssociatedWith",
		description: "Who took part in an activity",
		fields:      voFields("role"),
	},
	{
		name: "actedOnBehalfOf", kind: Delegation,
		description: "Which agent acted for another",
	},
	{
		name: "isDescribedBy", kind: Influence, voprovClass: "DescriptionRelation",
		description:    "Which description an activity, entity, parameter or file has",
		referenceNames: voTerms("described", "descriptor"),
	},
	{
		name: "isRelatedTo", kind: Influence, voprovClass: "RelatedToRelation",
		description:    "Which parts a description has",
		referenceNames: voTerms("relator", "related"),
	},
	{
		name: "wasConfiguredBy", kind: Influence, voprovClass: "ConfigurationRelation", class: "WasConfiguredBy",
		description:    "Which parameters and files configured an activity",
		referenceNames: voTerms("configured", "configurator"),
		fields:         voFields("artefactType!"),
		links:          []linkColumn{{"parameter", toParameter}, {"configFile", toConfigFile}},
	},
	{
		name: "hadReference", kind: Influence, voprovClass: "HadReference",
		description:    "Which entity the value of a parameter is",
		referenceNames: voTerms("referrer", "referenced"),
	},
	{
		name: "wasInfluencedBy", kind: Influence,
		description: "Other influences",
	},
	{
		name: "specializationOf", kind: Specialization,
		description: "Which content or other general entity an entity is a version of",
	},
	{
		name: "alternateOf", kind: Alternate,
		description: "Which entities represent the same thing",
	},
	{
		name: "hadMember", kind: Membership,
		description: "Members of collections",
	},
}

var (
	entityFields = append(voFields("name", "generatedAtTime@", "invalidatedAtTime@", "comment"),
		modelField{name: "location", sources: []QName{nameLocation, voprovTerm("location")}, key: voprovTerm("location"),
			occurs: optional, ucd: "meta.ref.url"})
	valueField = modelField{name: "value", sources: []QName{voprovTerm("value"), nameValue}, key: nameValue,
		occurs: required}
)

// voFields makes the fields of attributes of the IVOA model. A name ends in '!' if the attribute is mandatory, in '*'
// if it may be repeated, and in '@' if it is a time. In JSON, names and roles are in the prov namespace, as the
// voprov library writes them.
func voFields(marked ...string) []modelField {
	var fields []modelField
	for _, name := range marked {
		f := modelField{occurs: optional}
		switch name[len(name)-1] {
		case '!':
			f.occurs, name = required, name[:len(name)-1]
		case '*':
			f.occurs, name = repeated, name[:len(name)-1]
		case '@':
			f.occurs, name, f.accepts = timestamp, name[:len(name)-1], isTime
		}
		f.name, f.ucd = name, fieldUCDs[name]
		f.key, f.sources = voprovTerm(name), []QName{voprovTerm(name), provTerm(name)}
		if name == "name" || name == "role" {
			f.key = provTerm(name)
		}
		if name == "type" { // prov:type has another meaning
			f.sources = f.sources[:1]
		}
		fields = append(fields, f)
	}
	return fields
}

// agentFields are those of agents, whose type must be one of three.
func agentFields() []modelField {
	fields := voFields("name!", "type", "comment", "email", "affiliation", "phone", "address", "url")
	fields[1].accepts = func(v Value) bool { return v.Type() == typeString && slices.Contains(agentTypes, v.text) }
	return fields
}

var agentTypes = []string{"Person", "Organization", "SoftwareAgent"}

func isTime(v Value) bool {
	_, err := parseTime(v.text)
	return err == nil
}

func voTerms(local ...string) []QName {
	var names []QName
	for _, name := range local {
		names = append(names, voprovTerm(name))
	}
	return names
}

// fieldUCDs are the UCDs (UCD1+ 1.4) of columns that have a suitable one.
var fieldUCDs = map[string]string{
	"name": "meta.title", "label": "meta.title", "comment": "meta.note", "description": "meta.note",
	"location": "meta.ref.url", "docurl": "meta.ref.url", "url": "meta.ref.url",
	"email": "meta.email", "version": "meta.version", "unit": "meta.unit", "ucd": "meta.ucd",
	"contentType": "meta.code.mime", "type": "meta.code.class", "role": "meta.code",
}

// formalKey returns the name of a formal reference in JSON.
func (s *section) formalKey(i int) QName {
	if s.referenceNames != nil {
		return s.referenceNames[i]
	}
	return provTerm(signatures[s.kind].references[i].name)
}
