package launch

import (
	"sync"
	"time"

	"consort/shared/sbatch"
)

// This file keeps the order of job scripts with --dependency=singleton. Slurm runs such a job after the jobs of the same
// name that it has received earlier. Attempts are prepared at the same time, so a job could otherwise overtake them.

// Order has the attempts of a site that may still enter Slurm as job scripts. The zero value is empty.
type Order struct {
	mu      sync.Mutex
	names   map[*Turn][]string // the job's names in Slurm; nil until the attempt is prepared
	changed chan struct{}      // closed at the next change; nil if nobody waits
}

// Turn is the place of an attempt in an Order.
type Turn struct {
	order   *Order
	created time.Time
}

// Join adds an attempt whose job was created at that time.
func (o *Order) Join(created time.Time) *Turn {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.names == nil {
		o.names = map[*Turn][]string{}
	}
	t := &Turn{order: o, created: created}
	o.names[t] = nil
	return t
}

// SetNames says under which names the job will be in Slurm.
func (t *Turn) SetNames(names []string) { t.change(func() { t.order.names[t] = names }) }

// Leave says that the job is submitted, or that no other job has to wait for it.
func (t *Turn) Leave() { t.change(func() { delete(t.order.names, t) }) }

// change calls edit, unless the attempt has left.
func (t *Turn) change(edit func()) {
	o := t.order
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, isKnown := o.names[t]; !isKnown {
		return
	}
	edit()
	if o.changed != nil {
		close(o.changed)
		o.changed = nil
	}
}

// NextChange returns nil if no earlier job can have a name of this one. Otherwise it returns a channel that is closed
// when the answer may be different.
func (t *Turn) NextChange() <-chan struct{} {
	o := t.order
	o.mu.Lock()
	defer o.mu.Unlock()
	for other, names := range o.names {
		isEarlier := other.created.Before(t.created)
		if !isEarlier || names != nil && !sbatch.ShareName(names, o.names[t]) {
			continue
		}
		if o.changed == nil {
			o.changed = make(chan struct{})
		}
		return o.changed
	}
	return nil
}
