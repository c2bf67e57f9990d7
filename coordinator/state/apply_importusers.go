package state

import (
	"bytes"
	"crypto/sha256"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
)

// importUser creates a user, or applies what has changed in the other system since the last import. So it does not undo
// what an operator has changed here.
func (t *tx) importUser(c *command.ImportUser) *command.Result {
	now := c.Former
	if !ValidUser(c.Name) || len(now.GetAccount()) != sha256.Size || now.Name == "" || len(now.Name) > maxText ||
		c.Token != nil && (c.Token.User != c.Name || !c.Token.Imported || c.Token.Configured) {
		return refuse(command.Result_INVALID, "the name, account or token of the user is malformed")
	}
	u := &User{Name: c.Name, Email: c.Email, CreatedUs: t.now}
	exists := t.get(keyUser(c.Name), u)
	if exists && !bytes.Equal(u.Former.GetAccount(), now.Account) {
		return refuse(command.Result_EXISTS, "there is a user %.150q already", c.Name)
	}

	if u.RemovedUs > 0 {
		return new(command.Result)
	}
	if !proto.Equal(u.Former, now) {
		added := namesWithout(now.Groups, u.Former.GetGroups())
		if refusal := t.checkUser(&command.SaveUser{Email: &c.Email, Groups: &command.Names{Names: added}}); refusal != nil {
			return refusal
		}
		u.Groups = uniqueNames(append(namesWithout(u.Groups, namesWithout(u.Former.GetGroups(), now.Groups)), added...))
		if now.Disabled != u.Former.GetDisabled() && !isOperator(u) { // who may be the only one
			u.Disabled = now.Disabled
		}
		u.Former = now
		t.saveAccount(keyUser(u.Name), u)
	}

	if c.Token == nil || t.has(keyTokenHash(c.Token.Sha256)) {
		return new(command.Result)
	}
	if exists {
		tokens, _ := t.tokensOf(u.Name)
		for _, token := range tokens {
			if token.Imported {
				t.revoke(token)
			}
		}
	}
	return t.addToken(c.Token)
}

func namesWithout(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}

// reimportCodes gives the imported token of an application the codes that it has now in the other system. It changes no
// other token.
func (t *tx) reimportCodes(c *command.AddToken) *command.Result {
	if !c.Imported {
		return new(command.Result)
	}
	tokens, _ := t.tokensOf(c.User)
	i := slices.IndexFunc(tokens, func(token *Token) bool { return bytes.Equal(token.Sha256, c.Sha256) })
	if i < 0 || !tokens[i].Imported || tokens[i].Application() == "" || t.hasEnded(tokens[i]) {
		return new(command.Result)
	}
	tokens[i].Codes = nil
	if refusal := t.limitToCodes(tokens[i], c.Codes); refusal != nil {
		return refusal
	}
	return t.saveAccount(keyToken(c.User, tokens[i].Id), tokens[i])
}
