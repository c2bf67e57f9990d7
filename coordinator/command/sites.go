package command

// usesSitePlans reports whether a command is about downtimes, the announcement or test jobs.
func (c *Command) usesSitePlans() bool {
	switch c.Body.(type) {
	case *Command_PlanDowntime, *Command_CancelDowntime, *Command_Announce, *Command_StartTests, *Command_EndTests,
		*Command_RequestTests:
		return true
	}
	return false
}
