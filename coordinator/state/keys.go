package state

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"strconv"
	"strings"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/uws"
)

// Format is the version of this schema. Released versions must stay readable, so raising it needs a migration.
const Format = 5

// All keys of the database. A key is a tag of one byte, followed by parts:
//
//	id      27 bytes, a job id
//	text    any string. 0x00 is written as 0x00 0xff, and 0x00 0x01 ends the text. So no text is a prefix of another
//	        one, and keys have the order of the strings
//	u64,u32 big endian, so keys have numeric order
//	^u64    the complement of a time in microseconds: newest first
//	sha     32 bytes
//	version 12 bytes: each of up to three numbers plus one, 0 if absent: 1 < 1.0 < 1.0.1 < 1.10
//	entity  16 bytes, the start of the SHA-256 of the local name of a provenance entity's ent: identifier. Names can be
//	        long; the value has the name where it is needed
//	holder  the owner of a reference to a file: "j" id u64 (inputs of a job: epoch 0; outputs of an attempt: its epoch),
//	        "l" id u64 (logs of an attempt), "d" text (files of a definition: its digest),
//	        "f" sha (files of a folder: its list), "s" id kind (plan, secrets and inputs of a sweep),
//	        "u" text (finished uploads: their owner), "8" text (secrets of credentials: their user),
//	        "p" text sha (packages: their owner and lock)
//
// The comments show the parts and, after them, the value. Keys that list something have no value: they are indexes.
// TestKeys fixes the bytes.
const (
	// This node and its cluster.
	tagMeta    = 'm' // m                                               Meta: applied index and term, last time, cluster
	tagRaft    = 'M' // M                                               RaftConfiguration; not in Hash: nodes may differ
	tagNodes   = '4' // 4                                               Nodes
	tagBackup  = '@' // @                                               LastBackup; from level 11
	tagScratch = '~' // ~                                               exists only while Erase runs

	// Jobs.
	tagJob      = 'j' // j id                                            Job
	tagSpec     = 's' // s id                                            Spec
	tagAttempt  = 'a' // a id u64:epoch                                  Attempt
	tagResults  = 'r' // r id                                            Results
	tagPart     = 'p' // p id u64:epoch u32:part                         ManifestPart
	tagPartHash = 'h' // h id u64:epoch u32:part                         SHA-256 of the part, 32 bytes
	tagUsedBy   = 'b' // b id:source text:result id:user                 use of a result; names of the inputs, by comma
	tagDestroy  = 'd' // d u64:microseconds id                           jobs by destruction time
	tagPurge    = 'q' // q id                                            jobs that wait for a purge

	// What a start reads to build the job index.
	tagActive = '2' // 2 id                                              some fields of a Job, see indexedPart
	tagEnded  = '3' // 3 text:owner text:phase                           EndedJobs

	// Lists of jobs that are neither archived nor deleted.
	tagListAll      = 'A' // A ^u64:created id                               of all owners
	tagListDef      = 'D' // D text:definition ^u64 id                       of one definition
	tagListOwner    = 'O' // O text:owner ^u64 id                            of one owner
	tagListOwnerDef = 'L' // L text:owner text:definition ^u64 id            of one owner and definition
	tagWordAll      = 'w' // w text:word ^u64 id                             of all owners, by a word; see words.go
	tagWord         = 'W' // W text:owner text:word ^u64 id                  of one owner, by a word
	tagUnseen       = 'N' // N text:owner ^u64 id                            of one owner, see HasUnseenProblem
	tagLargest      = 'l' // l text:owner ^u64:bytes id                      of one owner, those with files, largest first
	tagExpiring     = 'i' // i text:owner u64:microseconds id                of one owner, by destruction time

	// Lists of shared jobs, also archived ones. The kinds are below.
	tagShared = 'J' // J kind text:name ^u64:created id                      shared with a user or group

	// Lists of ended jobs: COMPLETED, ERROR, ABORTED, ARCHIVED.
	tagListAllPhase = 'S' // S text:phase ^u64:created id                    of all owners
	tagListPhase    = 'P' // P text:owner text:phase ^u64 id                 of one owner
	tagListDefPhase = 'Q' // Q text:owner text:definition text:phase ^u64 id  of one owner and definition

	// Notices that are not sent yet.
	tagNotice = 'o' // o text:notify text:owner u64:since id                the owner's name

	// Requests with idempotency keys, definitions and sites.
	tagRequest     = 'k' // k text:principal text:key                       Request
	tagRequestTime = 'e' // e u64:microseconds text:principal text:key      requests, oldest first
	tagDefinition  = 'n' // n text:name version                             Definition
	tagAlias       = 'y' // y text:alias                                    the definition's name
	tagClosed      = '1' // 1 text:name                                     ClosedDefinition
	tagSite        = 't' // t text:name                                     Site
	tagSiteKey     = 'u' // u public key, 32 bytes                          the site's name; former keys stay reserved
	tagSiteToken   = 'v' // v SHA-256 of the token                          the site's name

	// What users read about the sites; from level 11.
	tagAnnouncement = '[' // [                                               command.Announcement
	tagSiteDay      = ']' // ] text:site                                     SiteDay
	tagSiteTest     = '^' // ^ text:site text:definition                     SiteTest

	// Drafts, names of definitions, and limits; from level 11.
	tagName       = '$' // $ text:name                                       DefinitionName
	tagDraftUse   = '(' // ( text:name version                               DraftUse
	tagDraftJob   = '&' // & text:name version id                            jobs of a draft, until they are purged
	tagOwnedInput = '#' // # text:owner ^u64:bytes sha                       OwnedInput, largest first
	tagMigration  = '%' // %                                                 Migration

	// Accounts; see Accounts.
	tagUser      = 'I' // I text:name                                       User
	tagGroup     = 'G' // G text:name                                       Group
	tagToken     = 'T' // T text:user text:id                               Token
	tagTokenHash = 'X' // X SHA-256 of the token                            the user's name
	tagAccess    = 'E' // E u32:kind text:name                              Access
	tagOpenID    = '0' // 0 text:subject                                    the user's name; see User.oidc_subject
	tagUsage     = 'B' // B text:owner                                      Usage

	// The audit log.
	tagAudit      = 'Z' // Z ^u64:microseconds u32:number                   AuditEntry
	tagAuditUser  = 'Y' // Y text:user ^u64 u32                             entries by a user, or that concern it
	tagAuditLogin = 'V' // V text:user ^u64 u32                             logins of a user, also failed ones

	// Files and the references to them.
	tagContent      = 'c' // c sha                                           Content
	tagUnreferenced = 'z' // z u64:since sha                                 files without references, longest unused first
	tagReference    = 'R' // R sha holder                                    references by file
	tagFolder       = '5' // 5 sha                                           Folder, of the list with that hash
	tagReferenceOf  = 'H' // H holder sha                                    references by holder

	// Uploads that can be resumed; from level 11.
	tagUpload      = '6' // 6 text:id                                        Upload
	tagOwnerUpload = '7' // 7 text:owner text:id                             uploads of one owner; the id

	// Packages of definitions; from level 12.
	tagPackageSet = '9' // 9 text:owner sha:lock                             PackageSet

	// Scripts. They are apart from the definitions, of which some callers read all.
	tagScript     = '!' // ! text:name ^u64:version                        Definition
	tagScriptPart = '-' // - kind …                                        the kinds are in scripts.go

	// Results that stay at their sites; from level 11.
	tagStay = '?' // ? text:site id                                      jobs of whose results the site has a copy

	// Provenance.
	tagFragment     = 'f' // f id u64:epoch                                  FragmentRecord; deleted with its job
	tagSiteFragment = 'g' // g text:site u64:number id u64:epoch             fragments by site; never deleted
	tagUse          = 'U' // U entity ^u64:created id                        uses of an entity; input names, by comma
	tagOccurrence   = 'C' // C sha entity                                    OccurrenceRecord; see also keyFile
	tagSearch       = 'F' // F kind text... ^u64:created id                  ended jobs by a property; kinds are below
	tagComputed     = 'K' // K digest, 32 bytes ^u64:created id              COMPLETED jobs by RequestDigest
	tagRetraction   = 'x' // x entity                                        Retraction

	// Sweeps; from level 11. Their ids have the length of job ids.
	tagSweep = '*' // * kind …                                              the kinds are in sweepkeys.go

	// Chains; from level 11.
	tagFollower = '+' // + id:source kind id                                 by Job.awaits; the kinds are in chains.go
	tagGathered = ',' // , id u32:part                                       GatheredPart

	// Sums of use; from level 11.
	tagSums      = ':' // : table u32:year text...                           YearOfUse; the tables are in sums.go
	tagUncounted = ';' // ;                                                  UncountedUse

	// Imported jobs; from level 11.
	tagFormerJob      = '<' // < text:former id                              FormerJob
	tagFormerFile     = '=' // = text:former id                              FormerFile
	tagImportedSecond = '>' // > u64:microseconds                            ImportedSecond

	// Public results; from level 15.
	tagPublic      = '{' // { id                                             PublicResult
	tagPublicSweep = '}' // } id:sweep id                                    results with rows of it; their PublicResult.list

	// The first byte of a holder.
	holderJob        = 'j'
	holderLogs       = 'l'
	holderDefinition = 'd'
	holderFolder     = 'f'
	holderSweep      = 's'
	holderUploads    = 'u'
	holderPackages   = 'p'
	holderUser       = '8'
)

// The kinds of tagSearch, with the texts of each.
const (
	searchDefinition = 'd' // name@version, and name alone
	searchRun        = 'r' // definition, of jobs that count as its runs, see isRun
	searchSite       = 's' // name, of all attempts
	searchOwner      = 'o' // principal
	searchImage      = 'i' // digest, of attempts that ended
	searchSoftware   = 'w' // name, version, of attempts that ended
	searchParameter  = 'p' // definition, name, value; with defaults, without secret ones
)

// The kinds of tagShared.
const (
	sharedUser  = 'u'
	sharedGroup = 'g'
)

// maxText is the greatest length in bytes of a text in a key. Badger refuses keys of more than 65,000 bytes, and an
// error of Badger stops the node.
const maxText = 1024

type key []byte

func newKey(tag byte) key { return append(make(key, 0, 96), tag) }

func (k key) text(s string) key {
	for {
		i := strings.IndexByte(s, 0)
		if i < 0 {
			break
		}
		k = append(append(k, s[:i]...), 0, 0xff)
		s = s[i+1:]
	}
	return append(append(k, s...), 0, 1)
}

func (k key) raw(s string) key                    { return append(k, s...) }
func (k key) bytes(b []byte) key                  { return append(k, b...) }
func (k key) u64(n uint64) key                    { return binary.BigEndian.AppendUint64(k, n) }
func (k key) u32(n uint32) key                    { return binary.BigEndian.AppendUint32(k, n) }
func (k key) newest(us int64) key                 { return k.u64(^uint64(us)) }
func (k key) version(v string) key                { return append(k, versionBytes(v)...) }
func (k key) attempt(id string, epoch uint64) key { return k.raw(id).u64(epoch) }

// sha appends a SHA-256 given in valid hexadecimal digits.
func (k key) sha(digits string) key {
	b, _ := hex.DecodeString(digits)
	return append(k, b...)
}

// versionBytes sorts drafts first, by their numbers, and then the other versions.
func versionBytes(v string) []byte {
	out := make([]byte, 12)
	if version, draft := ids.SplitDraft(v); draft > 0 {
		return append(binary.BigEndian.AppendUint32(out, uint32(draft)), versionBytes(version)...)
	}
	for i, part := range strings.SplitN(v, ".", 3) {
		n, _ := strconv.ParseUint(part, 10, 32) // checked by ids.ValidVersion: at most nine digits
		binary.BigEndian.PutUint32(out[4*i:], uint32(n)+1)
	}
	return out
}

func keyMeta() key                            { return newKey(tagMeta) }
func keyNodes() key                           { return newKey(tagNodes) }
func keyRaft() key                            { return newKey(tagRaft) }
func keyJob(id string) key                    { return newKey(tagJob).raw(id) }
func keyActive(id string) key                 { return newKey(tagActive).raw(id) }
func keyEnded(owner, phase string) key        { return newKey(tagEnded).text(owner).text(phase) }
func keySpec(id string) key                   { return newKey(tagSpec).raw(id) }
func keyAttempt(id string, epoch uint64) key  { return newKey(tagAttempt).attempt(id, epoch) }
func keyResults(id string) key                { return newKey(tagResults).raw(id) }
func keyFragment(id string, epoch uint64) key { return newKey(tagFragment).attempt(id, epoch) }
func keyPurge(id string) key                  { return newKey(tagPurge).raw(id) }
func keySite(name string) key                 { return newKey(tagSite).text(name) }
func keySiteKey(public []byte) key            { return newKey(tagSiteKey).bytes(public) }
func keySiteToken(sha256 []byte) key          { return newKey(tagSiteToken).bytes(sha256) }
func keyClosed(definition string) key         { return newKey(tagClosed).text(definition) }
func keyAlias(alias string) key               { return newKey(tagAlias).text(alias) }
func keyContent(sha string) key               { return newKey(tagContent).sha(sha) }
func keyFolder(sha string) key                { return newKey(tagFolder).sha(sha) }
func keyDestroy(us int64, id string) key      { return newKey(tagDestroy).u64(uint64(us)).raw(id) }

func keyUser(name string) key        { return newKey(tagUser).text(name) }
func keyGroup(name string) key       { return newKey(tagGroup).text(name) }
func keyToken(user, id string) key   { return newKey(tagToken).text(user).text(id) }
func keyUsage(owner string) key      { return newKey(tagUsage).text(owner) }
func keyTokenHash(sha256 []byte) key { return newKey(tagTokenHash).bytes(sha256) }
func keyOpenID(subject string) key   { return newKey(tagOpenID).text(subject) }

func keyFormerJob(id string) key     { return newKey(tagFormerJob).text(id) }
func keyFormerFile(id string) key    { return newKey(tagFormerFile).text(id) }
func keyImportedSecond(us int64) key { return newKey(tagImportedSecond).u64(uint64(us)) }

// prefixAudit is the prefix of the entries of the audit log that a query selects.
func prefixAudit(q AuditQuery) key {
	switch {
	case q.Logins:
		return newKey(tagAuditLogin).text(q.User)
	case q.User != "":
		return newKey(tagAuditUser).text(q.User)
	}
	return newKey(tagAudit)
}

func keyAudit(q AuditQuery, e *AuditEntry) key { return prefixAudit(q).newest(e.TimeUs).u32(e.Number) }

func keyAccess(kind command.SetAccess_Kind, name string) key {
	return newKey(tagAccess).u32(uint32(kind)).text(name)
}

func keyPart(id string, epoch uint64, part int32) key {
	return newKey(tagPart).attempt(id, epoch).u32(uint32(part))
}

func keyPartHash(id string, epoch uint64, part int32) key {
	return newKey(tagPartHash).attempt(id, epoch).u32(uint32(part))
}

func keySiteFragment(site string, number uint64, id string, epoch uint64) key {
	return newKey(tagSiteFragment).text(site).u64(number).attempt(id, epoch)
}

func prefixDrafts(name string) key { return newKey(tagDefinition).text(name).bytes(make([]byte, 12)) }

func keyDefinition(name, version string) key {
	if ids.IsScript(name) {
		return keyScript(name, version)
	}
	return newKey(tagDefinition).text(name).version(version)
}

func keyName(name string) key              { return newKey(tagName).text(name) }
func keyMigration() key                    { return newKey(tagMigration) }
func keyDraftUse(name, version string) key { return newKey(tagDraftUse).text(name).version(version) }

func prefixDraftJobs(name, version string) key {
	return newKey(tagDraftJob).text(name).version(version)
}

func keyDraftJob(j *Job) key { return prefixDraftJobs(j.Definition, j.DefinitionVersion).raw(j.Id) }

func prefixOwnedInputs(owner string) key { return newKey(tagOwnedInput).text(owner) }

// keyOwnedInput has the size, because a folder has the SHA-256 of its list, which can also be uploaded as a file.
func keyOwnedInput(owner string, bytes int64, sha string) key {
	return prefixOwnedInputs(owner).u64(^uint64(bytes)).sha(sha)
}

func keyRequest(principal, request string) key {
	return newKey(tagRequest).text(principal).text(request)
}

func keyRequestTime(us int64, principal, request string) key {
	return newKey(tagRequestTime).u64(uint64(us)).text(principal).text(request)
}

func keyUsedBy(source, result, user string) key {
	return newKey(tagUsedBy).raw(source).text(result).raw(user)
}

func keyUnreferenced(since int64, sha string) key {
	return newKey(tagUnreferenced).u64(uint64(since)).sha(sha)
}

func keyReference(sha string, h holder) key   { return newKey(tagReference).sha(sha).raw(string(h)) }
func keyReferenceOf(h holder, sha string) key { return newKey(tagReferenceOf).raw(string(h)).sha(sha) }

const entityLen = 16

// entity appends the hash of an entity's local name.
func (k key) entity(local string) key {
	sum := sha256.Sum256([]byte(local))
	return append(k, sum[:entityLen]...)
}

func prefixUse(entity string) key { return newKey(tagUse).entity(entity) }

func keyUse(entity string, j *Job) key { return prefixUse(entity).newest(j.CreatedUs).raw(j.Id) }

func prefixOccurrence(sha string) key { return newKey(tagOccurrence).sha(sha) }

func keyOccurrence(sha, entity string) key { return prefixOccurrence(sha).entity(entity) }

func prefixSearch(kind byte, texts ...string) key {
	k := append(newKey(tagSearch), kind)
	for _, text := range texts {
		k = k.text(text)
	}
	return k
}

func keySearch(j *Job, kind byte, texts ...string) key {
	return prefixSearch(kind, texts...).newest(j.CreatedUs).raw(j.Id)
}

func prefixComputed(digest []byte) key { return newKey(tagComputed).bytes(digest) }

func keyRetraction(entity string) key { return newKey(tagRetraction).entity(entity) }

// holder is the owner of a reference to a file, as a part of keys.
type holder string

func jobHolder(id string, epoch uint64) holder {
	return holder(newKey(holderJob).attempt(id, epoch))
}

func logHolder(id string, epoch uint64) holder {
	return holder(newKey(holderLogs).attempt(id, epoch))
}

func folderHolder(list string) holder { return holder(newKey(holderFolder).sha(list)) }

func userHolder(name string) holder { return holder(newKey(holderUser).text(name)) }

func definitionHolder(digest string) holder {
	return holder(newKey(holderDefinition).text(digest))
}

func prefixList(q ListQuery) key {
	switch {
	case q.AllOwners && q.Definition == "":
		return newKey(tagListAll)
	case q.AllOwners:
		return newKey(tagListDef).text(q.Definition)
	case q.Definition == "":
		return newKey(tagListOwner).text(q.Owner)
	default:
		return newKey(tagListOwnerDef).text(q.Owner).text(q.Definition)
	}
}

// prefixWords is the prefix of the words of all jobs that the query's user may see.
func prefixWords(q ListQuery) key {
	if q.AllOwners {
		return newKey(tagWordAll)
	}
	return newKey(tagWord).text(q.Owner)
}

func prefixNotices(notify string) key { return newKey(tagNotice).text(notify) }

func keyNotice(notify, owner string, sinceUs int64, id string) key {
	return prefixNotices(notify).text(owner).u64(uint64(sinceUs)).raw(id)
}

func prefixLargest(owner string) key  { return newKey(tagLargest).text(owner) }
func prefixExpiring(owner string) key { return newKey(tagExpiring).text(owner) }

func prefixShared(r Reader) key {
	kind := byte(sharedUser)
	if r.IsGroup {
		kind = sharedGroup
	}
	return append(newKey(tagShared), kind).text(r.Name)
}

func prefixUnseen(owner string) key { return newKey(tagUnseen).text(owner) }

// prefixPhase is the prefix of the ended jobs in one phase. The list of all owners contains all definitions.
func prefixPhase(q ListQuery, phase string) key {
	switch {
	case q.AllOwners:
		return newKey(tagListAllPhase).text(phase)
	case q.Definition == "":
		return newKey(tagListPhase).text(q.Owner).text(phase)
	default:
		return newKey(tagListDefPhase).text(q.Owner).text(q.Definition).text(phase)
	}
}

// indexKeys returns all index keys that depend only on the Job record. saveJob writes the difference between those of
// the old and the new record, so no command can forget an index.
func indexKeys(j *Job) []key {
	if j == nil || j.Deleted {
		return nil
	}
	queries := []ListQuery{
		{AllOwners: true},
		{AllOwners: true, Definition: j.Definition},
		{Owner: j.Owner},
		{Owner: j.Owner, Definition: j.Definition},
	}
	var keys []key
	list := func(prefix key) { keys = append(keys, prefix.newest(j.CreatedUs).raw(j.Id)) }
	if isFinal(j) {
		for _, q := range []ListQuery{queries[0], queries[2], queries[3]} {
			list(partOfList(prefixPhase(q, j.Phase), j.Sweep != ""))
		}
		list(prefixSearch(searchDefinition, j.Definition+"@"+j.DefinitionVersion))
		list(prefixSearch(searchDefinition, j.Definition))
		list(prefixSearch(searchOwner, j.Owner))
	}
	if isRun(j) {
		list(prefixSearch(searchRun, j.Definition))
	}
	if phase(j) == uws.Completed && len(j.Request) > 0 {
		list(prefixComputed(j.Request))
	}
	for _, r := range j.Sharing.Readers() {
		list(partOfList(prefixShared(r), j.Sweep != "" && !j.SharedAlone))
	}
	if j.Sweep != "" {
		keys = append(keys, prefixSweepJobs(j.Sweep).raw(j.Id))
	}
	if isArchived(j) {
		return keys
	}
	for _, q := range queries {
		list(partOfList(prefixList(q), j.Sweep != ""))
	}
	keys = append(keys, followerKeys(j)...)
	if ids.IsScript(j.Definition) {
		keys = append(keys, scriptKey(scriptUse, j.Definition, j.DefinitionVersion).raw(j.Id))
	}
	if HasUnseenProblem(j) {
		list(prefixUnseen(j.Owner))
	}
	for _, word := range wordsOf(j) {
		list(prefixWords(queries[0]).text(word))
		list(prefixWords(queries[2]).text(word))
	}
	if j.DestructionUs > 0 {
		keys = append(keys, keyDestroy(j.DestructionUs, j.Id),
			prefixExpiring(j.Owner).u64(uint64(j.DestructionUs)).raw(j.Id))
	}
	if bytes := StoredBytes(j); bytes > 0 {
		keys = append(keys, prefixLargest(j.Owner).u64(^uint64(bytes)).raw(j.Id))
	}
	return keys
}

func keyU64(b []byte) uint64 { return binary.BigEndian.Uint64(b) }

func hexSHA(b []byte) string { return hex.EncodeToString(b) }
