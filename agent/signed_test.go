package agent

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/agent/agenttest"
	"consort/agent/policy"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/userkey"
)

func newUserKey(t *testing.T) *userkey.Key {
	key, err := userkey.Open(filepath.Join(t.TempDir(), "key"))
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// signedScript has the name of a code that the policy of the test allows in every version.
const signedScript = `format = 2
name = "code"
version = "1"
title = "Script"
files = ["folder.list"]
script.key = %q
parameter = [{ name = "a" }]
input = [{ name = "f", file = "./", writable = true }, { name = "earlier", file = "consort-inputs/" }]
output = [{ name = "files", main = true, file = "**", multiplicity = "*" }]
run.command = ["sh", "fit.sh", %q, "{param.a}", "{input.f}", "{input.earlier}"]
`

// scriptLease returns the lease of a row of a script, without a signature.
func (w *world) scriptLease(key *userkey.Key, argument, moreFiles string) siteapi.Lease {
	const text = `echo "$@"`
	l := w.c.Lease(map[string]string{
		definition.MainFile:   fmt.Sprintf(signedScript, key.Public(), argument),
		definition.FolderFile: fmt.Sprintf("%s %d 644 fit.sh\n%s", w.c.Content([]byte(text)), len(text), moreFiles),
	}, siteapi.Parameter{Name: "a", Values: []string{"7"}})
	l.Definition.Name, l.Key = ids.ScriptName(l.Owner, "code"), key.Public()
	l.Inputs = []siteapi.Input{
		w.rowFile("night", "data"), {Name: "earlier", FileName: "../numpy.py", SHA256: w.c.Content([]byte("x")), Size: 1},
	}
	return l
}

func (w *world) rowFile(path, content string) siteapi.Input {
	list := filelist.List{{Path: "row/"}, {Path: "row/" + path, SHA256: w.c.Content([]byte(content))}}.Text()
	return siteapi.Input{Name: "f", SHA256: w.c.Content(list), ListSize: int64(len(list))}
}

func TestCoordinatorCannotChangeScript(t *testing.T) {
	w, ada, thief := newWorld(t), newUserKey(t), newUserKey(t)
	rules := fmt.Appendf(nil, "%s[[allow]]\nscripts = true\nkeys = [%q]\n[[allow]]\ndefinition = '*'\nkeys = [%q]\n",
		agenttest.AllowCode, ada.Public(), thief.Public())
	d, err := definition.Parse("", fmt.Appendf(nil, signedScript, ada.Public(), ""))
	if err := errors.Join(err, os.WriteFile(w.cfg.Policy, rules, 0o600)); err != nil {
		t.Fatal(err)
	}
	w.start()
	type lease = siteapi.Lease
	sign := func(l *lease, key *userkey.Key, federation string) {
		request := script.Request(d, l.Parameters, l.Inputs)
		l.Key, l.Signature = key.Public(), key.Sign(userkey.OfRequest(federation, l.Owner, l.Definition.Digest, request))
	}
	queue := func(change func(*lease)) siteapi.AttemptRef {
		l := w.scriptLease(ada, "--fast", "")
		sign(&l, ada, agenttest.Cluster)
		change(&l)
		return w.c.Queue(l)
	}
	const want = "--fast 7 night consort-inputs/numpy.py\n"
	if got := w.c.WaitPhase(queue(func(*lease) {}), "COMPLETED").Logs["stdout"]; string(got) != want {
		t.Errorf("the signed job prints %q, want %q", got, want)
	}

	for name, change := range map[string]func(*lease){
		"no signature":     func(l *lease) { l.Signature = "" },
		"another key":      func(l *lease) { sign(l, thief, agenttest.Cluster) },
		"other federation": func(l *lease) { sign(l, ada, "other") },
		"another owner":    func(l *lease) { l.Owner, l.Definition.Name = "bob", ids.ScriptName("bob", "code") },
		"name of a code":   func(l *lease) { l.Definition.Name, l.Signature = "code", "" },
		"signed as a code": func(l *lease) { l.Signature = ada.Sign(userkey.OfCode(agenttest.Cluster, l.Definition.Digest, false)) },
		"another argument": func(l *lease) { l.Definition = w.scriptLease(ada, "--slow", "").Definition },
		"one more file": func(l *lease) {
			l.Definition = w.scriptLease(ada, "--fast", ids.EmptySHA256+" 0 644 numpy.py\n").Definition
		},
		"another row":        func(l *lease) { l.Parameters[0].Values = []string{"8"} },
		"a secret value":     func(l *lease) { l.Parameters[0].Secret = true },
		"another content":    func(l *lease) { l.Inputs[0] = w.rowFile("night", "evil") },
		"another path":       func(l *lease) { l.Inputs[0] = w.rowFile("numpy.py", "data") },
		"one more input":     func(l *lease) { l.Inputs = append(l.Inputs, w.rowFile("numpy.py", "")) },
		"a list as a file":   func(l *lease) { l.Inputs[0].ListSize = 0 },
		"a missing argument": func(l *lease) { l.Inputs = l.Inputs[:1] },
		"a checkpoint":       func(l *lease) { l.Checkpoint = make([]siteapi.SavedFile, 1) },
	} {
		if j := w.c.WaitPhase(queue(change), "ERROR"); !strings.Contains(j.Message, "not signed with any of the rule's keys") || !j.Facts.Started.IsZero() {
			t.Errorf("%s: got %q, want a refusal of the signature before the start", name, j.Message)
		}
	}
}

func TestSignatureOfAuthor(t *testing.T) {
	p, key := &policyFile{federation: "here"}, newUserKey(t)
	signature := key.Sign(userkey.OfCode("here", "digest", true))
	for code, want := range map[[2]string]string{{"1-draft1", "digest"}: key.Public(), {"1", "digest"}: "", {"1-draft1", "x"}: ""} {
		l := &siteapi.Lease{Definition: siteapi.Definition{Version: code[0], Digest: code[1]}, Key: key.Public(), Signature: signature}
		if got := p.signer(new(definition.Definition), l); got != want {
			t.Errorf("the signer of %q is %q, want %q", code, got, want)
		}
	}
}

func TestWrongRulesWithKeys(t *testing.T) {
	keys := fmt.Sprintf("\nkeys = [%q]", newUserKey(t).Public())
	for rule, want := range map[string]string{
		"scripts = true": "needs the keys",
		"scripts = true\nkeys = ['ssh-ed25519 AAAA']":  "consort key",
		"scripts = true\ndefinition = 'fit'" + keys:    "two rules",
		"definition = '*'\nversion = ['*']":            "not a valid definition name",
		"definition = 'a'\nversion = ['*']\nkeys = []": "empty",
		keys: "not a valid definition name",
	} {
		if _, err := policy.Parse("", []byte("format = 1\n[[allow]]\n"+rule)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\ngives %v, want %q", rule, err, want)
		}
	}
}
