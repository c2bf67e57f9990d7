package state

import (
	"errors"

	"consort/coordinator/command"
)

// MaxClosedMessage is the greatest length in bytes of the message of a drained site or closed definition.
const MaxClosedMessage = 500

// setClosed drains a site or closes a definition, or ends that.
func (t *tx) setClosed(c *command.SetClosed) *command.Result {
	if len(c.Message) > MaxClosedMessage {
		return refuse(command.Result_TOO_LARGE, "the message has more than %d bytes", MaxClosedMessage)
	}
	name, refusal := t.restrictedName(c.Kind, c.Name)
	switch {
	case refusal != nil:
		return refusal
	case !c.Closed:
		c.Message = ""
	}
	if c.Kind == command.SetAccess_SITE {
		return t.drainSite(t.site(name), c)
	}
	return t.closeDefinition(name, c)
}

func (t *tx) drainSite(s *Site, c *command.SetClosed) *command.Result {
	isStop := c.Closed && s.Owner != "" && t.principal != s.Owner
	if s.ClosedByOperator && t.principal == s.Owner {
		return refuse(command.Result_STOPPED, "an operator has drained %s, and only an operator can change that", s.Name)
	} else if (s.ClosedUs > 0) == c.Closed && s.ClosedMessage == c.Message && isStop == s.ClosedByOperator {
		return new(command.Result) // repeated
	}
	s.ClosedByOperator = isStop
	s.ClosedUs, s.ClosedMessage = t.closedSince(s.ClosedUs, c), c.Message
	t.saveSite(s)
	action := "resume"
	if c.Closed {
		action = "drain"
	}
	t.audit(&AuditEntry{Action: action, Kind: "site", Name: s.Name, Details: c.Message})
	return new(command.Result)
}

func (t *tx) closeDefinition(name string, c *command.SetClosed) *command.Result {
	d, isStop := new(ClosedDefinition), c.Closed && c.ByOperator
	switch {
	case t.isRemovedDefinition(name):
		return refuseRemoved("code", name)
	case t.get(keyClosed(name), d) == c.Closed && d.Message == c.Message && (!isStop || d.ByOperator):
		return new(command.Result) // repeated
	case d.ByOperator && !c.ByOperator:
		return refuse(command.Result_STOPPED, "%s; only an operator can change that", d.Text())
	}
	action := "open"
	if c.Closed {
		action = "close"
		t.put(keyClosed(name), &ClosedDefinition{
			Name: name, ClosedUs: t.closedSince(d.ClosedUs, c), Message: c.Message, ByOperator: isStop,
		})
	} else {
		t.delete(keyClosed(name))
	}
	t.audit(&AuditEntry{Action: action, Kind: "definition", Name: name, Details: c.Message})
	t.events = append(t.events, Event{Kind: DefinitionEvent, Definition: name})
	return new(command.Result)
}

// closedSince returns the new value of closed_us. Another message does not change it.
func (t *tx) closedSince(old int64, c *command.SetClosed) int64 {
	switch {
	case !c.Closed:
		return 0
	case old > 0:
		return old
	}
	return t.now
}

// checkOpen refuses new jobs of a closed definition.
func (t *tx) checkOpen(definition string) *command.Result {
	d := new(ClosedDefinition)
	if !t.get(keyClosed(definition), d) {
		return nil
	}
	return refuse(command.Result_CLOSED, "%s", d.Text())
}

// isClosed reports whether a definition is closed. known has the answers so far.
func (t *tx) isClosed(definition string, known map[string]bool) bool {
	closed, found := known[definition]
	if !found {
		closed = t.has(keyClosed(definition))
		known[definition] = closed
	}
	return closed
}

// Text says to users that the definition is closed, and why.
func (d *ClosedDefinition) Text() string {
	if d.Removed {
		return d.Name + " was removed, and takes no new jobs"
	}
	return withMessage(d.Name+" takes no new jobs at present", d.Message)
}

// ClosedText says to users that the site is drained, and why, without its name. It is empty if it is not.
func (s *Site) ClosedText() string {
	if s.ClosedUs == 0 {
		return ""
	}
	return withMessage("it takes no new jobs at present", s.ClosedMessage)
}

func withMessage(text, message string) string {
	if message == "" {
		return text
	}
	return text + ": " + message
}

// ClosedDefinition returns the record of a closed definition, nil if the definition is open. The name is not an alias.
func (v *View) ClosedDefinition(name string) (*ClosedDefinition, error) {
	d, err := readOne(v, keyClosed(name), new(ClosedDefinition))
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	return d, err
}

// ClosedDefinitions returns all closed definitions, by name.
func (v *View) ClosedDefinitions() ([]*ClosedDefinition, error) {
	return readAll[ClosedDefinition](v, newKey(tagClosed))
}
