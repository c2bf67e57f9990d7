package command

// ScopeBackup is the scope of a token that can only make backups.
const ScopeBackup = "backup"

// usesBackups reports whether a command adds a token for backups, or records a complete backup.
func (c *Command) usesBackups() bool {
	return c.GetAddToken().GetScope() == ScopeBackup || c.GetRecordBackup().GetCompletedUs() != 0
}
