package prov

import (
	"fmt"
	"time"
)

// FromJob makes the provenance graph of a job, in the namespaces of the federation's authority. The same job gives
// the same graph, in the same order. It returns ErrName if the authority is not an IRI, ErrStatement if the job has
// no id or no definition, and ErrConflict if the job contradicts itself, as with two different results of one id.
func FromJob(job Job, authority string) (*Graph, error) {
	if job.ID == "" || job.Definition.Name == "" {
		return nil, fmt.Errorf("%w: a job needs an id and a definition", ErrStatement)
	}
	b, err := newBuilder(&job, authority)
	if err != nil {
		return nil, err
	}

	b.countInputs()
	b.addJob()
	b.addDefinition()
	b.addParameters()
	b.addConfigFiles()
	b.addInputs()
	b.addProjectFiles()
	job.Project.Files = nil // their memory is needed for the results
	b.addAttempts()
	b.addTransfers()
	b.addResults()
	b.addReuse()
	b.addReplacement()
	b.addLogs()
	b.addProvenanceRecord()
	b.addInternalProvenance()

	if b.err != nil {
		return nil, fmt.Errorf("making the provenance of job %.40q: %w", job.ID, b.err)
	}
	b.graph.dictionary.shrink()
	return b.graph, nil
}

func newBuilder(job *Job, authority string) (*builder, error) {
	namespaces, err := Namespaces(authority)
	if err != nil {
		return nil, err
	}
	g, err := New(namespaces...)
	if err != nil {
		return nil, err
	}
	b := &builder{
		graph: g, job: job, authority: authority, jobID: JobID(job.ID), ownerID: UserID(anonymous),
		planID: DefinitionID(job.Definition.Name, job.Definition.Version),
	}
	if job.Owner.ID != "" {
		b.ownerID = UserID(job.Owner.ID)
	}
	return b, nil
}

// anonymous is the name of the owner of jobs that have none.
const anonymous = "anonymous"

// Types and attributes of the statements of a job.
var (
	typeJob              = fedTerm("Job")
	typeAttempt          = fedTerm("Attempt")
	typeTransfer         = fedTerm("Transfer")
	typeContent          = fedTerm("Content")
	typeReplica          = fedTerm("Replica")
	typeCheckpoint       = fedTerm("Checkpoint")
	typeLog              = fedTerm("Log")
	typeParameter        = voprovTerm("Parameter")
	typeConfigFile       = voprovTerm("ConfigFile")
	typeDataset          = voprovTerm("DatasetEntity")
	typePartOf           = fedTerm("wasPartOf")
	typeMovedFrom        = fedTerm("movedFrom")
	typeRetryOf          = fedTerm("retryOf")
	typeContinues        = fedTerm("continues")
	typeDescription      = voprovTerm("DescriptionRelation")
	typeRelated          = voprovTerm("RelatedToRelation")
	typeConfigured       = voprovTerm("ConfigurationRelation")
	typeBundle           = provTerm("Bundle")
	typeProvenanceRecord = fedTerm("ProvenanceRecord")
	typeRetraction       = fedTerm("Retraction")
	typeSoftware         = fedTerm("Software")
	typeScript           = fedTerm("Script")
	typeCachedFrom       = fedTerm("cachedFrom")
	typeReplaces         = fedTerm("replaces")

	nameSHA256         = fedTerm("sha256")
	nameBytes          = fedTerm("bytes")
	nameRequestedInput = fedTerm("requestedInput")
	nameDefault        = fedTerm("isDefault")
	nameSecret         = fedTerm("isSecret")
	namePrivate        = fedTerm("isPrivate")
	nameFormerID       = fedTerm("formerId")
	nameReason         = fedTerm("reason")
	nameSite           = fedTerm("site")
	nameORCID          = fedTerm("orcid")
	nameOutcome        = fedTerm("outcome")
	nameError          = fedTerm("error")
	nameClass          = fedTerm("errorClass")
	namePhase          = uwsTerm("phase")
	nameName           = voprovTerm("name")
	nameVORole         = voprovTerm("role")
)

// builder adds the statements of one job to a graph. After the first error it adds nothing.
type builder struct {
	graph     *Graph
	job       *Job
	authority string
	jobID     QName
	ownerID   QName
	planID    QName

	inputsPerRole map[string]int
	usedInputs    []usedInput // in the order of the job's inputs
	err           error
}

// usedInput is an input of the job, with the entity that it is in the graph.
type usedInput struct {
	role   string
	number int // from 1 among the inputs of this role; 0 if it is the only one
	entity QName
	usage  QName // zero if the job did not start
	sha    string
}

func (b *builder) add(st Statement) {
	if b.err == nil {
		b.err = b.graph.Add(st)
	}
}

func (b *builder) addRelation(k Kind, refs ...QName) { b.add(Statement{Kind: k, Refs: refs}) }

// attrList collects attributes. Its methods leave out values that are not known.
type attrList []Attr

func ofType(types ...QName) attrList {
	var l attrList
	l.addTypes(types...)
	return l
}

func withRole(role string) attrList { return attrList{{nameRole, String(role)}} }

func (l *attrList) add(name QName, v Value) { *l = append(*l, Attr{name, v}) }
func (l *attrList) addTypes(types ...QName) {
	for _, t := range types {
		l.add(nameType, Name(t))
	}
}

func (l *attrList) addText(name QName, s string) {
	if s != "" {
		l.add(name, String(s))
	}
}

func (l *attrList) addTime(name QName, t time.Time) {
	if !t.IsZero() {
		l.add(name, DateTime(t))
	}
}

func (l *attrList) addLong(name QName, n *int64) {
	if n != nil {
		l.add(name, Long(*n))
	}
}

func (l *attrList) addPositive(name QName, n int64) {
	if n > 0 {
		l.add(name, Long(n))
	}
}

func (l *attrList) addDouble(name QName, f *float64) {
	if f != nil {
		l.add(name, Double(*f))
	}
}

func (l *attrList) addFailure(e *Failure) {
	if e != nil {
		l.addText(nameClass, e.Class)
		l.addText(nameError, e.Message)
	}
}

// decisiveAttempt returns the attempt that made the results. Without one it returns the last attempt that started, or
// else the last one.
func (b *builder) decisiveAttempt() *Attempt {
	var last, started *Attempt
	for i := range b.job.Attempts {
		a := &b.job.Attempts[i]
		if a.Outcome == OutcomeCommitted {
			return a
		}
		if last = a; !a.Started.IsZero() {
			started = a
		}
	}
	if started != nil {
		return started
	}
	return last
}

func (b *builder) addJob() {
	job := b.job
	var l attrList
	l.addTypes(typeJob)
	l.addText(nameLabel, job.Definition.Name+" "+job.ID)
	l.addText(nameName, job.Definition.Name)
	l.addText(namePhase, job.Phase)
	l.addText(uwsTerm("jobId"), job.ID)
	l.addText(nameFormerID, job.FormerID)
	l.addText(uwsTerm("runId"), job.Label)
	l.addText(fedTerm("publicAuthor"), job.PublicAuthor)
	l.addText(fedTerm("publicTitle"), job.PublicTitle)
	l.addTime(uwsTerm("creationTime"), job.Created)
	l.addTime(fedTerm("queuedAt"), job.Queued)
	l.addTime(uwsTerm("quote"), job.Quote)
	l.addPositive(uwsTerm("executionDuration"), job.RunLimit)
	l.addPositive(fedTerm("attempts"), int64(job.CountAttempts()))

	d := b.decisiveAttempt()
	if d != nil {
		l.addExit(d)
	}
	l.addFailure(job.Error)
	l.addProject(&job.Project)
	for _, note := range job.Notes {
		l.addText(fedTerm("note"), note)
	}
	if job.ReusedFrom != "" {
		l.add(typeCachedFrom, Name(JobID(job.ReusedFrom)))
	} else if _, wereUsed := b.usageTime(); !wereUsed {
		for i := range job.Inputs {
			l.add(nameRequestedInput, Name(InputID(&job.Inputs[i])))
		}
	}
	b.add(Statement{Kind: Activity, ID: b.jobID, Time: job.Started, End: job.Ended, Attrs: l})

	b.addOwner()
	b.add(Statement{Kind: Association, Refs: []QName{b.jobID, b.ownerID, b.planID}, Attrs: withRole("Creator")})
	b.addCoordinator()
	if d != nil && d.Site != "" {
		b.addSite(d.Site)
		b.add(Statement{Kind: Association, Refs: []QName{b.jobID, SiteID(d.Site)}, Attrs: withRole("Provider")})
	}
}

// addExit adds how the code ended, and the resources that it used.
func (l *attrList) addExit(a *Attempt) {
	if a.Exit != nil {
		l.add(fedTerm("exitCode"), Int(*a.Exit))
	}
	l.addText(fedTerm("signal"), a.Signal)
	l.addDouble(fedTerm("cpuSeconds"), a.CPUSeconds)
	l.addDouble(fedTerm("wallSeconds"), a.WallSeconds)
	l.addPositive(fedTerm("maxRSS"), a.MaxRSSBytes)
	l.addPositive(fedTerm("cores"), int64(a.Cores))
}

func (b *builder) addOwner() {
	var l attrList
	name := b.job.Owner.Name
	if b.job.Owner.ID != "" {
		l.addTypes(provTerm("Person"))
		if name == "" {
			name = b.job.Owner.ID
		}
	} else {
		name = anonymous
	}
	l.addText(nameName, name)
	l.addText(nameORCID, b.job.Owner.ORCID)
	b.add(Statement{Kind: Agent, ID: b.ownerID, Attrs: l})
}

// addCoordinator adds the coordinators as one agent. Their version changes while the agent stays, so it is an
// attribute of the association with the job.
func (b *builder) addCoordinator() {
	c := b.job.Coordinator
	if c.Name == "" {
		return
	}
	b.addSoftwareAgent(CoordinatorID(), c.Name)
	l := withRole("Coordinator")
	l.addText(fedTerm("softwareVersion"), c.Version)
	b.add(Statement{Kind: Association, Refs: []QName{b.jobID, CoordinatorID()}, Attrs: l})
}

func (b *builder) addSoftwareAgent(id QName, name string) {
	l := append(ofType(provTerm("SoftwareAgent")), Attr{nameName, String(name)})
	b.add(Statement{Kind: Agent, ID: id, Attrs: l})
}

func (b *builder) addSite(name string) {
	l := append(ofType(provTerm("Organization")), Attr{nameName, String(name)})
	b.add(Statement{Kind: Agent, ID: SiteID(name), Attrs: l})
}

// addInfluence adds an influence whose type names a relation of the IVOA model.
func (b *builder) addInfluence(what, by QName, typ QName) {
	b.add(Statement{Kind: Influence, Refs: []QName{what, by}, Attrs: ofType(typ)})
}

// addProvenanceRecord adds the entity of this provenance record, attributed to the coordinators.
func (b *builder) addProvenanceRecord() {
	if b.job.Coordinator.Name == "" {
		return
	}
	id := ProvenanceID(b.job.ID)
	l := ofType(typeBundle, typeProvenanceRecord)
	l.addText(nameLabel, "provenance of "+b.job.ID)
	l.addTime(voprovTerm("generatedAtTime"), b.job.Ended)
	b.add(Statement{Kind: Entity, ID: id, Attrs: l})
	role := attrList{{nameVORole, String("Coordinator")}}
	b.add(Statement{Kind: Attribution, Refs: []QName{id, CoordinatorID()}, Attrs: role})
}
