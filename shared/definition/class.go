package definition

import "slices"

// Class is the cause of a failed attempt. It decides whether another attempt can help.
type Class string

// The classes of failure. ClassOK means success.
const (
	ClassOK            Class = "ok"
	ClassUser          Class = "user"           // wrong values or inputs of the job
	ClassDefinition    Class = "definition"     // an error of the code or its definition
	ClassSiteTransient Class = "site-transient" // a temporary problem of the site, such as a full disk or a dead node
	ClassSiteConfig    Class = "site-config"    // the configuration or policy of the site
	ClassTransfer      Class = "transfer"       // inputs or outputs could not be transferred
	ClassPreempted     Class = "preempted"      // the batch system gave the node to another job
	ClassLost          Class = "lost"           // the site was out of contact for too long, or has lost the job
	ClassQuota         Class = "quota"          // a limit of the user, the definition or the site was reached
	ClassCredential    Class = "credential"     // the user's login at an archive has expired or was refused
	ClassRunLimit      Class = "run-limit"      // the code ran for longer than its run limit; the job becomes ABORTED
	ClassStopped       Class = "stopped"        // no failure: a part of a job with checkpoints has ended
)

// RetryClasses are the classes that a definition can list in retry.on: another attempt can help.
var RetryClasses = []Class{ClassSiteTransient, ClassSiteConfig, ClassTransfer, ClassPreempted, ClassQuota}

// ExitClass returns the class of an exit code. For a process that was ended by a signal, code is 128 plus the signal's
// number.
func (d *Definition) ExitClass(code int) Class {
	switch {
	case slices.Contains(d.Run.Exit.OK, code):
		return ClassOK
	case slices.Contains(d.Run.Exit.User, code), d.Script != nil:
		return ClassUser
	case slices.Contains(d.Run.Exit.Transient, code):
		return ClassSiteTransient
	}
	return ClassDefinition
}
