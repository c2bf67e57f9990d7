package command

// ScopeBackup is the scope of a token that can only make backups.
const ScopeBackup = "backup"

// LoginByPortal is the method of a login that gives a token to the page of a portal.
const LoginByPortal = "portal"
