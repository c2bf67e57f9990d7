package state

import (
	"bytes"
	"encoding/hex"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"consort/coordinator/command"
)

// TestKeys fixes the bytes of every key: a change of them needs a new Format.
func TestKeys(t *testing.T) {
	const id = "j01arz3ndektsv4rrffq69g5fav"
	idHex := hex.EncodeToString([]byte(id))
	sum := strings.Repeat("ab", 32)
	one := "0000000000000001"
	entity := "3f79bb7b435b05321651daefd374cdc6" // of "e"
	tests := []struct {
		name string
		key  key
		want string
	}{
		{"meta", keyMeta(), "6d"},
		{"raft", keyRaft(), "4d"},
		{"nodes", keyNodes(), "34"},
		{"job", keyJob(id), "6a" + idHex},
		{"announcement", keyAnnouncement(), "5b"},
		{"day of a site", keySiteDay("obs"), "5d6f62730001"},
		{"test at a site", keySiteTest("obs", "fold"), "5e6f62730001666f6c640001"},
		{"active job", keyActive(id), "32" + idHex},
		{"ended jobs", keyEnded("al", "ERROR"), "33616c00014552524f520001"},
		{"follower", followerKeys(&Job{Id: id, Waiting: true, Awaits: []string{id}})[0], "2b" + idHex + "77" + idHex},
		{"gathered", prefixGathered(id).u32(258), "2c" + idHex + "00000102"},
		{"sums", sumsOfGroupsAtSite.key(2026, Names{"al", "radio", "fold", "obs"}), "3a65000007ea726164696f00016f62730001"},
		{"uncounted use", keyUncounted(), "3b"},
		{"spec", keySpec(id), "73" + idHex},
		{"attempt", keyAttempt(id, 1), "61" + idHex + one},
		{"results", keyResults(id), "72" + idHex},
		{"part", keyPart(id, 1, 258), "70" + idHex + one + "00000102"},
		{"part hash", keyPartHash(id, 1, 258), "68" + idHex + one + "00000102"},
		{"fragment", keyFragment(id, 1), "66" + idHex + one},
		{"site fragment", keySiteFragment("obs", 1, id, 1), "676f62730001" + one + idHex + one},
		{"list of all", prefixList(ListQuery{AllOwners: true}).newest(1).raw(id), "41fffffffffffffffe" + idHex},
		{"list of a definition", prefixList(ListQuery{AllOwners: true, Definition: "fold"}), "44666f6c640001"},
		{"list of an owner", prefixList(ListQuery{Owner: "al"}), "4f616c0001"},
		{"list of an owner and definition", prefixList(ListQuery{Owner: "al", Definition: "fold"}), "4c616c0001666f6c640001"},
		{"word of all", prefixWords(ListQuery{AllOwners: true}).text("m31").newest(1).raw(id),
			"776d33310001fffffffffffffffe" + idHex},
		{"word of an owner", prefixWords(ListQuery{Owner: "al"}).text("m31"), "57616c00016d33310001"},
		{"largest jobs", prefixLargest("al"), "6c616c0001"},
		{"expiring jobs", prefixExpiring("al"), "69616c0001"},
		{"unseen problem", prefixUnseen("al"), "4e616c0001"},
		{"shared with a user", prefixShared(Reader{Name: "al"}).newest(1).raw(id), "4a75616c0001fffffffffffffffe" + idHex},
		{"shared with a group", prefixShared(Reader{Name: "al", IsGroup: true}), "4a67616c0001"},
		{"phase of all", prefixPhase(ListQuery{AllOwners: true}, "ERROR"), "534552524f520001"},
		{"phase of an owner", prefixPhase(ListQuery{Owner: "al"}, "ERROR"), "50616c00014552524f520001"},
		{"phase of an owner and definition", prefixPhase(ListQuery{Owner: "al", Definition: "fold"}, "ERROR"),
			"51616c0001666f6c6400014552524f520001"},
		{"destroy", keyDestroy(1, id), "64" + one + idHex},
		{"purge", keyPurge(id), "71" + idHex},
		{"used by", keyUsedBy(id, "r", id), "62" + idHex + "720001" + idHex},
		{"request", keyRequest("", "k"), "6b00016b0001"},
		{"request time", keyRequestTime(1, "", "k"), "65" + one + "00016b0001"},
		{"definition", keyDefinition("fold", "1.10"), "6e666f6c640001" + "000000020000000b00000000"},
		{"alias", keyAlias("f"), "79660001"},
		{"draft of a definition", keyDefinition("fold", "1.10-draft3"),
			"6e666f6c640001" + "000000000000000000000000" + "00000003" + "000000020000000b00000000"},
		{"name of a definition", keyName("fold"), "24666f6c640001"},
		{"use of a draft", keyDraftUse("f", "1"), "28660001" + "000000020000000000000000"},
		{"jobs of a draft", prefixDraftJobs("f", "1"), "26660001" + "000000020000000000000000"},
		{"owned input", keyOwnedInput("al", 1, sum), "23616c0001" + "fffffffffffffffe" + sum},
		{"upload", keyUpload("ab"), "3661620001"},
		{"uploads of an owner", prefixUploads("al").text("ab"), "37616c000161620001"},
		{"last backup", keyBackup(), "40"},
		{"migration", keyMigration(), "25"},
		{"closed definition", keyClosed("fold"), "31666f6c640001"},
		{"site", keySite("obs"), "746f62730001"},
		{"site key", keySiteKey([]byte{1, 2}), "750102"},
		{"site token", keySiteToken([]byte{1, 2}), "760102"},
		{"user", keyUser("al"), "49616c0001"},
		{"audit entry", keyAudit(AuditQuery{}, &AuditEntry{TimeUs: 1, Number: 2}), "5afffffffffffffffe00000002"},
		{"audit entries of a user", prefixAudit(AuditQuery{User: "al"}), "59616c0001"},
		{"logins of a user", prefixAudit(AuditQuery{User: "al", Logins: true}), "56616c0001"},
		{"group", keyGroup("radio"), "47726164696f0001"},
		{"token", keyToken("al", "x1"), "54616c0001" + "78310001"},
		{"token hash", keyTokenHash([]byte{1, 2}), "580102"},
		{"OpenID Connect", keyOpenID("i s"), "306920730001"},
		{"access", keyAccess(command.SetAccess_SITE, "obs"), "4500000001" + "6f62730001"},
		{"notice", keyNotice("mail", "al", 1, id), "6f6d61696c0001616c0001" + one + idHex},
		{"usage", keyUsage("al"), "42616c0001"},
		{"content", keyContent(sum), "63" + sum},
		{"package set", keyPackageSet("a", sum), "39610001" + sum},
		{"folder", keyFolder(sum), "35" + sum},
		{"stay", keyStay("a", "j"), "3f" + "610001" + "6a"},
		{"reference of a folder", keyReferenceOf(folderHolder(sum), sum), "4866" + sum + sum},
		{"unreferenced", keyUnreferenced(1, sum), "7a" + one + sum},
		{"reference of a job", keyReference(sum, jobHolder(id, 1)), "52" + sum + "6a" + idHex + one},
		{"reference of logs", keyReferenceOf(logHolder(id, 1), sum), "486c" + idHex + one + sum},
		{"reference of a definition", keyReferenceOf(definitionHolder("d"), sum), "4864640001" + sum},
		{"use", keyUse("e", &Job{Id: id, CreatedUs: 1}), "55" + entity + "fffffffffffffffe" + idHex},
		{"occurrence", keyOccurrence(sum, "e"), "43" + sum + entity},
		{"found by site", keySearch(&Job{Id: id, CreatedUs: 1}, searchSite, "obs"), "46736f62730001fffffffffffffffe" + idHex},
		{"found by parameter", prefixSearch(searchParameter, "fold", "n", "2"), "4670666f6c6400016e0001320001"},
		{"computed", prefixComputed([]byte{1, 2}), "4b0102"},
		{"retraction", keyRetraction("e"), "78" + entity},
		{"sweep", keySweep(id), "2a72" + idHex},
		{"name of a sweep", keySweepName("al", "a"), "2a6e616c0001610001"},
		{"shared sweeps", prefixSharedSweeps(Reader{Name: "al"}), "2a7375616c0001"},
		{"row", prefixRows(id).u32(258), "2a77" + idHex + "00000102"},
		{"change of a row", keyRowChange(id, &SweepRow{Version: 1, Index: 258}), "2a63" + idHex + one + "00000102"},
		{"reference of a sweep", keyReferenceOf(sweepHolder(id, heldInput), sum), "4873" + idHex + "69" + sum},
		{"public result", keyPublic(id), "7b" + idHex},
		{"public result of a sweep", prefixPublicSweep(id).raw(id), "7d" + idHex + idHex},
		{"former job", keyFormerJob("a1"), "3c61310001"},
		{"former file", keyFormerFile("a1"), "3d61310001"},
		{"imported second", keyImportedSecond(1), "3e" + one},
		{"zero byte", newKey('x').text("a\x00b"), "786100ff620001"},
	}
	for _, test := range tests {
		if got := hex.EncodeToString(test.key); got != test.want {
			t.Errorf("%s: %s, want %s", test.name, got, test.want)
		}
	}
}

func TestTextKeepsOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringOfN(rapid.RuneFrom([]rune{0, 1, 'a', 'b', 0x7f}), 0, 6, -1)
		a, b := text.Draw(t, "a"), text.Draw(t, "b")
		ka, kb := newKey('x').text(a), newKey('x').text(b)
		if strings.Compare(a, b) != bytes.Compare(ka, kb) {
			t.Fatalf("%q and %q: order of %x and %x", a, b, ka, kb)
		}
		if a != b && bytes.HasPrefix(ka, kb) {
			t.Fatalf("%q is a prefix of %q", b, a)
		}
	})
}

func TestVersionOrder(t *testing.T) {
	sorted := []string{"0", "0.0.1", "1", "1.0", "1.0.0", "1.0.1", "1.2", "1.10", "2", "10"}
	if !slices.IsSortedFunc(sorted, func(a, b string) int { return bytes.Compare(versionBytes(a), versionBytes(b)) }) {
		t.Errorf("not in order: %v", sorted)
	}
}

// TestTagsDiffer reads the tags from the source, because Go does not refuse equal constants.
func TestTagsDiffer(t *testing.T) {
	source, err := os.ReadFile("keys.go")
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]string{}
	for _, tag := range regexp.MustCompile(`(?m)^\t(tag\w+) += ('.')`).FindAllStringSubmatch(string(source), -1) {
		if other := names[tag[2]]; other != "" {
			t.Errorf("%s and %s are both %s", other, tag[1], tag[2])
		}
		names[tag[2]] = tag[1]
	}
	if len(names) < 50 {
		t.Errorf("only %d tags were found", len(names))
	}
}
