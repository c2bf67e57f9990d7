package siteapi

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"strings"

	"golang.org/x/crypto/ssh"
)

// A change of the SSH host key is one line: the old key, the new key, and the old key's signature of the new one, each in
// base64. Agents get these lines only in the answer to a poll. So a thief needs the old key and the certificate for HTTPS
// to forge one, and with both could already receive everything that a site sends.

func changeMessage(next ssh.PublicKey) []byte {
	return append([]byte("consort host key change\n"), next.Marshal()...)
}

// SignHostKeyChange returns the line by which agents accept the next host key instead of the old one.
func SignHostKeyChange(old ssh.Signer, next ssh.PublicKey) (string, error) {
	signature, err := old.Sign(rand.Reader, changeMessage(next))
	if err != nil {
		return "", err
	}
	text := base64.StdEncoding.EncodeToString
	return text(old.PublicKey().Marshal()) + " " + text(next.Marshal()) + " " + text(ssh.Marshal(signature)) + "\n", nil
}

// FollowHostKey returns the key that has replaced a key by some changes, and the lines that lead to it. Other lines are
// ignored.
func FollowHostKey(key ssh.PublicKey, changes string) (last ssh.PublicKey, used string) {
	for line := range strings.Lines(changes) {
		if next := readChange(key, strings.Fields(line)); next != nil {
			key, used = next, used+strings.TrimSpace(line)+"\n"
		}
	}
	return key, used
}

func readChange(old ssh.PublicKey, words []string) ssh.PublicKey {
	var parts [][]byte
	for _, word := range words {
		part, err := base64.StdEncoding.DecodeString(word)
		if err != nil {
			return nil
		}
		parts = append(parts, part)
	}
	if len(parts) != 3 || !bytes.Equal(parts[0], old.Marshal()) {
		return nil
	}
	var signature ssh.Signature
	next, err := ssh.ParsePublicKey(parts[1])
	if err != nil || ssh.Unmarshal(parts[2], &signature) != nil || old.Verify(changeMessage(next), &signature) != nil {
		return nil
	}
	return next
}

// HostKeyText returns a key as SFTP.HostKey has it.
func HostKeyText(key ssh.PublicKey) string {
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))
}
