package state

// The kinds of tagSweep, with the parts that follow the kind, and the value. keys.go explains the parts.
const (
	sweepRecord    = 'r' // id                          Sweep
	sweepName      = 'n' // text:owner text:name        its id, until it is deleted
	sweepListed    = 'l' // text:owner ^u64:created id  visible sweeps of an owner
	sweepShared    = 's' // kind text:name ^u64 id      visible sweeps of a reader; the kinds are those of tagShared
	sweepOpen      = 'o' // id                          sweeps for which the leader has work
	sweepExpiring  = 'e' // u64:microseconds id         sweeps by Sweep.expires_us
	sweepDependent = 'd' // id:source id                sweeps that take inputs from another one, row by row
	sweepRow       = 'w' // id u32:index                SweepRow
	sweepChange    = 'c' // id u64:version u32:index    rows by their last change
	sweepJob       = 'j' // id id:job                   all its jobs that are not deleted, also replaced ones
	sweepListedAll = 'a' // ^u64:created id             visible sweeps of all owners
	sweepRowList   = 'x' // key of a list of jobs       the jobs of rows that belong to that list; see partOfList
)

// The kinds of holderSweep.
const (
	heldPlan   = 'p'
	heldSecret = 's'
	heldInput  = 'i'
)

func sweepKey(kind byte) key { return append(newKey(tagSweep), kind) }

func keySweep(id string) key              { return sweepKey(sweepRecord).raw(id) }
func keySweepName(owner, name string) key { return sweepKey(sweepName).text(owner).text(name) }
func prefixSweeps(owner string) key       { return sweepKey(sweepListed).text(owner) }
func prefixSharedSweeps(r Reader) key     { return sweepKey(sweepShared).bytes(prefixShared(r)[1:]) }
func prefixDependents(id string) key      { return sweepKey(sweepDependent).raw(id) }
func prefixRows(id string) key            { return sweepKey(sweepRow).raw(id) }
func prefixRowChanges(id string) key      { return sweepKey(sweepChange).raw(id) }
func prefixSweepJobs(id string) key       { return sweepKey(sweepJob).raw(id) }

func keyRowChange(id string, r *SweepRow) key {
	return prefixRowChanges(id).u64(r.Version).u32(r.Index)
}

func sweepHolder(id string, kind byte) holder {
	return holder(append(newKey(holderSweep).raw(id), kind))
}

// sweepIndexKeys returns the index keys that depend only on the Sweep record, as indexKeys does for a job.
func sweepIndexKeys(s *Sweep) (keys []key) {
	if s == nil {
		return nil
	}
	if s.HasWork() || s.Pass != nil || s.IsVisible() && s.WithoutJob() > 0 {
		keys = append(keys, sweepKey(sweepOpen).raw(s.Id))
	}
	if s.Deleted {
		return keys
	}
	if s.ExpiresUs > 0 {
		keys = append(keys, sweepKey(sweepExpiring).u64(uint64(s.ExpiresUs)).raw(s.Id))
	}
	if !s.IsVisible() {
		return keys
	}
	keys = append(keys, prefixSweeps(s.Owner).newest(s.CreatedUs).raw(s.Id),
		sweepKey(sweepListedAll).newest(s.CreatedUs).raw(s.Id))
	for _, r := range s.Sharing.Readers() {
		keys = append(keys, prefixSharedSweeps(r).newest(s.CreatedUs).raw(s.Id))
	}
	for _, source := range s.Sources {
		keys = append(keys, prefixDependents(source).raw(s.Id))
	}
	return append(keys, scriptKeysOf(s)...)
}
