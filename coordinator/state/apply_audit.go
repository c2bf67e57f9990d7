package state

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"consort/coordinator/command"
	"consort/shared/config"
	"consort/shared/usertext"
)

// Actions in the audit log that programs look for.
const (
	AuditLogin       = "login"
	AuditFailedLogin = "failed login"
)

// Ways to log in, for the audit log.
const (
	LoginByPassword    = "password"
	LoginByToken       = "token"
	LoginByOpenID      = "openid"
	LoginByBasic       = "basic"
	LoginByCommandLine = "command line"
	LoginByPortal      = command.LoginByPortal
)

var loginMethods = []string{
	LoginByPassword, LoginByToken, LoginByOpenID, LoginByBasic, LoginByCommandLine, LoginByPortal,
}

// maxClient is the greatest length of a client's address: an IPv6 address with a zone.
const maxClient = 64

// audit adds an entry to the audit log.
func (t *tx) audit(e *AuditEntry) {
	e.TimeUs, e.Number = t.now, t.audited
	t.audited++
	if e.By == "" && e.Action != AuditFailedLogin {
		e.By = usertext.Clip(t.principal, maxText)
	}
	e.Client, e.Details = usertext.Clip(t.client, maxClient), usertext.Clip(e.Details, maxText)
	t.put(keyAudit(AuditQuery{}, e), e)
	for _, k := range auditIndex(e) {
		t.putIndex(k)
	}
}

// auditIndex returns the index keys of an entry.
func auditIndex(e *AuditEntry) []key {
	var keys []key
	if e.By != "" {
		keys = append(keys, keyAudit(AuditQuery{User: e.By}, e))
	}
	if e.User != "" && e.User != e.By {
		keys = append(keys, keyAudit(AuditQuery{User: e.User}, e))
	}
	if e.User != "" && (e.Action == AuditLogin || e.Action == AuditFailedLogin) {
		keys = append(keys, keyAudit(AuditQuery{User: e.User, Logins: true}, e))
	}
	return keys
}

func (t *tx) recordLogin(c *command.RecordLogin) *command.Result {
	if !slices.Contains(loginMethods, c.Method) || c.Failures < 0 {
		return refuse(command.Result_INVALID, "the method or number of a login is malformed")
	}
	if (c.User != "" || !c.Failed) && (!ValidUser(c.User) || !t.has(keyUser(c.User))) {
		return refuse(command.Result_NOT_FOUND, "there is no user %.150q", c.User)
	}
	e := &AuditEntry{Action: AuditLogin, Kind: "user", Name: c.User, User: c.User, Details: "by " + c.Method}
	if c.Failed {
		e.Action = AuditFailedLogin
	} else {
		e.Details += "; repeats within an hour have no entry"
	}
	if c.Failures > 1 || c.Failures == 1 && !c.Failed {
		e.Details += fmt.Sprintf("; failed attempts since the last entry: %d", c.Failures)
	}
	t.audit(e)
	return new(command.Result)
}

// auditJobs records who shares and deletes jobs, and changes by others than the owner. The history of a job has the rest.
func (t *tx) auditJobs(c *command.Command) {
	if t.principal == command.PrincipalLeader || t.principal == command.PrincipalScheduler ||
		strings.HasPrefix(t.principal, command.PrincipalSite) {
		return
	}
	if c.GetPutFirst() != nil || c.GetPublishResult() != nil || c.GetWithdrawResult() != nil { // these make their own
		return
	}
	for i, change := range t.changes {
		before, after := change.before, change.after
		if before == nil || i+1 < len(t.changes) && t.changes[i+1].before.GetId() == after.Id { // followed by another
			continue
		}
		e := &AuditEntry{
			Action: jobAction(c), Kind: "job", Name: after.Id, User: before.Owner,
			Details: "of " + after.Definition + "@" + after.DefinitionVersion,
		}
		if e.Action == actionShare {
			e.Details = after.Sharing.describe()
		}
		if before.Owner != t.principal || after.Deleted || e.Action == actionShare {
			t.audit(e)
		}
	}
}

// actionShare is the action of entries about who can read a job.
const actionShare = "share"

func jobAction(c *command.Command) string {
	switch c.Body.(type) {
	case *command.Command_RunJob:
		return "run"
	case *command.Command_AbortJob:
		return "abort"
	case *command.Command_DeleteJobs:
		return "delete"
	case *command.Command_ShareJob, *command.Command_AddLink, *command.Command_RevokeLink:
		return actionShare
	}
	return "change"
}

// auditAccount records that a *User, *Group, *Token or *Access will be stored at k.
func (t *tx) auditAccount(k key, record proto.Message) {
	before := record.ProtoReflect().New().Interface()
	e := &AuditEntry{Action: "change"}
	if !t.get(k, before) {
		e.Action = "create"
	}
	e.Details = describeChanges(before.ProtoReflect(), record.ProtoReflect())

	switch r := record.(type) {
	case *User:
		e.Kind, e.Name, e.User = "user", r.Name, r.Name
		t.auditGrants(before.(*User), r)
	case *Group:
		e.Kind, e.Name = "group", r.Name
	case *Token:
		if r.Session != nil && (e.Action == "create" || t.principal == r.User) { // logins have entries of their own
			return
		}
		e.Kind, e.Name, e.User, e.Details = "token", r.Id, r.User, r.Name+"; "+e.Details
		if r.RevokedUs > 0 {
			e.Action, e.Details = "revoke", r.Name
		}
	case *Access:
		e.Action, e.Kind, e.Name = "restrict", strings.ToLower(r.Kind.String()), r.Name
		if len(r.Users)+len(r.Groups) == 0 {
			e.Action, e.Details = "open", ""
		}
	}
	if e.Action != "change" || e.Details != "" {
		t.audit(e)
	}
}

// Fields of accounts in the audit log. Of those in neither list only the name is recorded: a value can be secret.
var (
	ignoredFields = []protoreflect.Name{"name", "id", "user", "kind", "created_us", "revoked_us", "sha256", "configured",
		"provider_grants"}
	publicFields = []protoreflect.Name{"roles", "groups", "users", "disabled", "max_jobs", "max_bytes", "share", "scope",
		"expires_us", "codes", "application", "imported", "alerts", "public_results", "max_run_seconds", "max_core_ms"}
)

// fieldWords makes words of the name of a field.
var fieldWords = strings.NewReplacer("_hash", "", "_us", "", "_run_seconds", " duration", "_core_ms", " core hours", "_", " ")

// describeChanges lists the fields that differ, for example "roles: operator; email changed".
func describeChanges(before, after protoreflect.Message) string {
	var changes []string
	fields := after.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if slices.Contains(ignoredFields, f.Name()) || after.Get(f).Equal(before.Get(f)) {
			continue
		}
		name := fieldWords.Replace(string(f.Name()))
		switch {
		case slices.Contains(publicFields, f.Name()):
			changes = append(changes, name+": "+fieldText(f, after.Get(f)))
		default:
			changes = append(changes, name+" changed")
		}
	}
	return strings.Join(changes, "; ")
}

func fieldText(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch {
	case f.IsList() && v.List().Len() == 0:
		return "none"
	case f.IsList():
		names := make([]string, v.List().Len())
		for i := range names {
			names[i] = v.List().Get(i).String()
		}
		return strings.Join(names, ", ")
	case strings.HasPrefix(string(f.Name()), "max_") && v.Int() == NoLimit:
		return "no limit"
	case f.Name() == "max_run_seconds":
		return durationText(v.Int())
	case f.Name() == "max_core_ms":
		return strconv.FormatFloat(float64(v.Int())/MsPerHour, 'f', -1, 64)
	case f.Name() == "max_bytes":
		return config.Size(v.Int()).Decimal()
	case f.Name() == "expires_us":
		return timeText(v.Int())
	}
	return v.String()
}

// expireAudit removes the oldest entries of the audit log.
func (t *tx) expireAudit(c *command.ExpireAudit) *command.Result {
	const keysPerEntry = 4
	if c.GetBeforeUs() <= 0 {
		return &command.Result{Done: true}
	}
	limit := clampLimit(c.GetLimit(), maxKeys/keysPerEntry)
	keys := t.storedKeysFrom(newKey(tagAudit), newKey(tagAudit).newest(c.BeforeUs-1), limit)
	for _, k := range keys {
		e := new(AuditEntry)
		if !t.get(k, e) {
			break
		}
		t.delete(k)
		for _, index := range auditIndex(e) {
			t.delete(index)
		}
	}
	return &command.Result{Done: len(keys) < limit}
}
