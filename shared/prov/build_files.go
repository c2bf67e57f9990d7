package prov

import "time"

// countInputs counts the inputs of each role. Only roles with several get numbers in names.
func (b *builder) countInputs() {
	b.inputsPerRole = map[string]int{}
	for _, in := range b.job.Inputs {
		b.inputsPerRole[in.Role]++
	}
}

// InputID returns the name of the entity that an input is: a result of an earlier job, a file from a URL, or an
// upload.
func InputID(in *Input) QName {
	switch {
	case in.Redacted != "":
		return QName{"ent", in.Redacted}
	case in.Job != "":
		return ResultID(in.Job, in.Result)
	case in.Owner != nil:
		return ProjectFileID(*in.Owner, in.SHA256, in.Name)
	case in.URL != "":
		return ExternalID(in.URL, in.SHA256)
	}
	return UploadID(in.Upload)
}

func (b *builder) addInputs() {
	described := map[string]bool{}
	for _, f := range b.job.Definition.Inputs {
		described[f.Role] = true
	}
	began, wereUsed := b.usageTime()
	lastNumber := map[string]int{} // by role

	for i := range b.job.Inputs {
		in := &b.job.Inputs[i]
		used := usedInput{role: in.Role, entity: InputID(in), sha: in.SHA256}
		if b.inputsPerRole[in.Role] > 1 {
			lastNumber[in.Role]++
			used.number = lastNumber[in.Role]
		}

		b.addInput(in)
		for n := range in.Gathered {
			member := b.addInput(&in.Gathered[n])
			if in.Collection {
				b.addRelation(Membership, used.entity, member)
			} else { // the table of a sweep
				b.addRelation(Derivation, used.entity, member)
			}
			if wereUsed {
				b.add(Statement{Kind: Usage, Refs: []QName{b.jobID, member}, Time: began, Attrs: withRole(in.Role)})
			}
		}

		if wereUsed {
			used.usage = UsageID(b.job.ID, in.Role, used.number)
			l := withRole(in.Role)
			if described[in.Role] {
				l.add(voprovTerm("usageDescription"), Name(b.partID(PartUsed, in.Role)))
			}
			b.add(Statement{Kind: Usage, ID: used.usage, Refs: []QName{b.jobID, used.entity}, Time: began, Attrs: l})
		}
		b.usedInputs = append(b.usedInputs, used)
	}
}

// addInput adds the entity of an input with what has happened to it, and returns its name.
func (b *builder) addInput(in *Input) QName {
	id := InputID(in)
	b.addInputFile(in, id)
	b.addRetractions(id, in.Retracted, in.Withdrawn)
	if in.Gone {
		b.add(Statement{Kind: Invalidation, Refs: []QName{id}, Time: in.Deleted,
			Attrs: []Attr{{nameReason, String("deleted")}}})
	}
	return id
}

// usageTime returns when the job began to use its inputs, by the coordinators' clock, and whether it used them at
// all. The time is zero if the site's clock was wrong.
func (b *builder) usageTime() (at time.Time, wereUsed bool) {
	if b.job.RanElsewhere {
		return b.job.Started, !b.job.Queued.IsZero()
	}
	d := b.decisiveAttempt()
	if d == nil || d.Started.IsZero() {
		// A reused result comes from the inputs of this job as it did from those of the earlier one.
		return time.Time{}, b.job.ReusedFrom != ""
	}

	at = d.Started
	if at.Before(b.job.Started) { // the usage may not lie before the start of the job
		at = b.job.Started
	}
	if start, end := b.attemptPeriod(d); b.hasClockSkew(d, start, end) || outside(at, b.job.Started, b.job.Ended) {
		return time.Time{}, true
	}
	return at, true
}

// addInputFile adds the entity of an input. For a result of an earlier job it adds only what that job's own record
// contains too, so that both records fit into one graph.
func (b *builder) addInputFile(in *Input, id QName) {
	var l attrList
	l.addTypes(typeDataset)
	if in.Collection {
		l.addTypes(provTerm("Collection"))
	}
	if in.Redacted != "" {
		l.addTypes(fedTerm("Redacted"))
	}
	if in.Job == "" {
		l.addText(nameLabel, in.Name)
		l.addText(nameName, in.Name)
	}
	l.addText(nameFormerID, in.FormerID)
	if in.URL != "" {
		l.add(nameLocation, AnyURI(PublicURL(in.URL)))
	}
	if in.Unhashed {
		l.addText(voprovTerm("comment"), UnhashedNote)
	}
	if in.Collection {
		b.addFileEntity(id, l, in.MediaType, in.SHA256, in.Size)
	} else {
		b.addFile(id, l, in.MediaType, in.SHA256, in.Size)
	}
	if in.Upload != "" {
		b.linkFileDescription(id, in.MediaType, PartUsed, in.Role, b.job.Definition.Inputs)
		b.addAttribution(id, "Provider")
	}
}

// addAttribution attributes an entity to the owner of the job.
func (b *builder) addAttribution(id QName, role string) {
	b.add(Statement{Kind: Attribution, Refs: []QName{id, b.ownerID}, Attrs: []Attr{{nameVORole, String(role)}}})
}

// addFile adds an entity that is a stored file, and relates it to the entity of its content.
func (b *builder) addFile(id QName, l attrList, mediaType, sha string, size *int64) {
	b.addFileEntity(id, l, mediaType, sha, size)
	b.addContent(id, sha, size)
}

// addFileEntity adds an entity with the properties of a file, but no content that could be found by its digest.
func (b *builder) addFileEntity(id QName, l attrList, mediaType, sha string, size *int64) {
	l.addText(nameContent, mediaType)
	l.addText(nameSHA256, sha)
	l.addLong(nameBytes, size)
	b.add(Statement{Kind: Entity, ID: id, Attrs: l})
}

func (b *builder) addContent(id QName, sha string, size *int64) {
	if sha == "" {
		return
	}
	var l attrList
	l.addTypes(typeContent)
	l.addText(nameSHA256, sha)
	l.addLong(nameBytes, size)
	b.add(Statement{Kind: Entity, ID: ContentID(sha), Attrs: l})
	b.addRelation(Specialization, id, ContentID(sha))
}

func (b *builder) addResults() {
	described := map[string]bool{}
	for _, f := range b.job.Definition.Outputs {
		described[f.Role] = true
	}
	for i := range b.job.Results {
		r := &b.job.Results[i]
		var l attrList
		l.addTypes(typeDataset)
		if r.Collection || len(r.Members) > 0 {
			l.addTypes(provTerm("Collection"))
			if len(r.Members) == 0 && !r.Unlisted && b.job.Destroyed.IsZero() { // after deletion the list may be missing
				l.addTypes(provTerm("EmptyCollection"))
			}
		}
		name := r.Name
		if name == "" {
			name = r.ID
		}
		l.addText(nameLabel, name)
		l.addText(nameName, name)
		l.addText(nameFormerID, r.FormerID)
		b.addFileTimes(&l)

		id := ResultID(b.job.ID, r.ID)
		if r.Collection {
			b.addFileEntity(id, l, r.MediaType, r.SHA256, r.Size)
		} else {
			b.addFile(id, l, r.MediaType, r.SHA256, r.Size)
		}
		b.linkFileDescription(id, r.MediaType, PartGenerated, r.ID, b.job.Definition.Outputs)
		b.addRetractions(id, r.Retracted, r.Withdrawn)

		var description QName
		if described[r.ID] {
			description = b.partID(PartGenerated, r.ID)
		}
		b.addGeneration(id, r.ID, description)
		b.addAttribution(id, "Creator")
		b.addMembers(id, r)
		b.addDerivations(id, r)
	}
}

// addGeneration adds that the job made an entity and, if the job's files were deleted, the end of the entity.
func (b *builder) addGeneration(id QName, role string, description QName) {
	l := withRole(role)
	if !description.IsZero() {
		l.add(voprovTerm("generationDescription"), Name(description))
	}
	generation := GenerationID(b.job.ID, role)
	b.add(Statement{Kind: Generation, ID: generation, Refs: []QName{id, b.jobID}, Time: b.job.Ended, Attrs: l})
	if b.job.Destroyed.IsZero() {
		return
	}
	var reason attrList
	reason.addText(nameReason, b.job.Reason)
	b.add(Statement{Kind: Invalidation, Refs: []QName{id}, Time: b.job.Destroyed, Attrs: reason})
}

func (b *builder) addMembers(id QName, r *Result) {
	for i := range r.Members {
		m := &r.Members[i]
		var l attrList
		l.addTypes(typeDataset)
		l.addText(nameLabel, m.Path)
		l.addText(nameName, m.Path)
		l.addText(nameFormerID, m.FormerID)
		member := MemberID(b.job.ID, r.ID, m.Path)
		b.addFile(member, l, m.MediaType, m.SHA256, m.Size)
		b.addRetractions(member, m.Retracted, m.Withdrawn)
		b.addRelation(Membership, id, member)
	}
}

// addDerivations adds the derivations that the definition declares, from the inputs that the job really used.
func (b *builder) addDerivations(id QName, r *Result) {
	for _, role := range r.DerivedFrom {
		for _, s := range b.usedInputs {
			if s.role == role && !s.usage.IsZero() {
				b.addRelation(Derivation, id, s.entity, b.jobID, GenerationID(b.job.ID, r.ID), s.usage)
			}
		}
	}
}

// addLogs adds the logs, which every job has although no definition declares them.
func (b *builder) addLogs() {
	for _, log := range b.job.Logs {
		l := attrList{{nameType, Name(typeLog)}, {nameLabel, String(log.ID)}, {nameName, String(log.ID)}}
		if log.Size != nil && log.FullSize > *log.Size {
			l.add(fedTerm("bytesWritten"), Long(log.FullSize))
		}
		description := b.addLogDescription(log.ID)
		mediaType := description.ContentTypes[0]
		id := ResultID(b.job.ID, log.ID)
		b.addFileTimes(&l)
		b.addFile(id, l, mediaType, log.SHA256, log.Size)
		b.linkFileDescription(id, mediaType, PartGenerated, log.ID, []FileDescription{description})
		b.addGeneration(id, log.ID, b.partID(PartGenerated, log.ID))
	}
}

// addLogDescription adds and returns the description of a log, which is the same for every definition.
func (b *builder) addLogDescription(log string) FileDescription {
	mediaType := "text/plain"
	if log == internalLog {
		mediaType = "application/json"
	}
	description := FileDescription{Role: log, Usage: "Log", ContentTypes: []string{mediaType}}
	b.addFileDescription(PartGenerated, "GenerationDescription", description)
	return description
}

// addFileTimes adds when the files of the job were made, and when they were deleted.
func (b *builder) addFileTimes(l *attrList) {
	l.addTime(voprovTerm("generatedAtTime"), b.job.Ended)
	l.addTime(voprovTerm("invalidatedAtTime"), b.job.Destroyed)
}

// addRetractions adds the retraction of an entity that is in force, and those that were withdrawn. Only the one in
// force invalidates the entity. The others are influences.
func (b *builder) addRetractions(id QName, inForce *Retraction, withdrawn []Retraction) {
	for i := range withdrawn {
		act := b.addRetraction(id, &withdrawn[i])
		b.add(Statement{Kind: Influence, Refs: []QName{id, act}, Attrs: ofType(typeRetraction)})
	}
	if inForce == nil {
		return
	}

	act := b.addRetraction(id, inForce)
	l := ofType(typeRetraction)
	l.addText(nameReason, inForce.Reason)
	b.add(Statement{Kind: Invalidation, Refs: []QName{id, act}, Time: inForce.Time, Attrs: l})
}

// addRetraction adds the activity of retracting an entity, and returns its name.
func (b *builder) addRetraction(id QName, r *Retraction) QName {
	act := RetractionID(id, r.Time)
	var l attrList
	l.addTypes(typeRetraction)
	l.addText(nameReason, r.Reason)
	l.addTime(fedTerm("withdrawn"), r.Withdrawn)
	if r.WithdrawnBy != "" {
		l.add(fedTerm("withdrawnBy"), Name(UserID(r.WithdrawnBy)))
	}
	b.add(Statement{Kind: Activity, ID: act, Time: r.Time, End: r.Time, Attrs: l})
	b.addCurator(act, r.By)
	b.addCurator(act, r.WithdrawnBy)
	return act
}

func (b *builder) addCurator(act QName, user string) {
	if user == "" {
		return
	}
	by := UserID(user)
	if by != b.ownerID {
		b.add(Statement{Kind: Agent, ID: by, Attrs: []Attr{{nameType, Name(provTerm("Person"))}, {nameName, String(user)}}})
	}
	b.add(Statement{Kind: Association, Refs: []QName{act, by}, Attrs: withRole("Curator")})
}

// addReuse relates the results to those of the earlier job that they come from. Of that job it adds only what its own
// record contains too.
func (b *builder) addReuse() {
	if b.job.ReusedFrom == "" {
		return
	}
	old := JobID(b.job.ReusedFrom)
	b.add(Statement{Kind: Activity, ID: old, Attrs: ofType(typeJob)})
	b.add(Statement{Kind: Communication, Refs: []QName{b.jobID, old}, Attrs: ofType(typeCachedFrom)})

	addAlternate := func(result string) {
		oldResult := ResultID(b.job.ReusedFrom, result)
		b.add(Statement{Kind: Entity, ID: oldResult, Attrs: ofType(typeDataset)})
		b.addRelation(Alternate, ResultID(b.job.ID, result), oldResult)
	}
	for _, r := range b.job.Results {
		addAlternate(r.ID)
		for _, m := range r.Members {
			addAlternate(r.ID + "/" + m.Path)
		}
	}
}

// addReplacement relates the job to the one that it replaces, and to the one that replaces it. Both jobs of a pair have
// the same statement.
func (b *builder) addReplacement() {
	relate := func(other string, newer, older QName) {
		if other != "" {
			b.add(Statement{Kind: Activity, ID: JobID(other), Attrs: ofType(typeJob)})
			b.add(Statement{Kind: Communication, Refs: []QName{newer, older}, Attrs: ofType(typeReplaces)})
		}
	}
	relate(b.job.Replaces, b.jobID, JobID(b.job.Replaces))
	relate(b.job.ReplacedBy, JobID(b.job.ReplacedBy), b.jobID)
}
