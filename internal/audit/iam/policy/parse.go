package policy

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// MaxPolicySize is the largest document that [Parse] accepts, in bytes. AWS stores none above 10 KiB.
const MaxPolicySize = 1 << 20

// SyntaxError is an error in a policy document: what, where and what to do.
type SyntaxError struct {
	File         string // as passed to Parse
	Line, Column int    // from 1, in bytes
	Msg          string
}

// Error returns "file:line:column: message".
func (e *SyntaxError) Error() string {
	return e.File + ":" + strconv.Itoa(e.Line) + ":" + strconv.Itoa(e.Column) + ": " + e.Msg
}

// Parse parses an identity policy document. It accepts a single statement or value in place of a list, numbers and
// booleans as condition values, and the output of "aws iam get-role-policy" or "get-policy-version" around the document.
// Empty lists are kept: AWS stores such statements, which have no effect. It refuses what AWS refuses, and what would hide
// something: unknown or repeated elements, principals.
//
// The error is a [*SyntaxError]; file is only for messages.
func Parse(file string, data []byte) (p Policy, err error) {
	r := &reader{file: file, data: data}
	defer func() {
		if syntaxErr := (*SyntaxError)(nil); err != nil && !errors.As(err, &syntaxErr) {
			err = r.errorAt(r.offsetAfterLastToken(), "%v", err)
		}
	}()
	if len(data) > MaxPolicySize {
		return p, r.errorAt(0, "document has %d bytes, over the limit of %d", len(data), MaxPolicySize)
	}
	r.dec = jsontext.NewDecoder(bytes.NewReader(data), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)) // object reports repeated names
	if p, err = r.policy(true); err != nil {
		return p, err
	}
	after := r.offsetOfNextToken()
	if _, err := r.dec.ReadToken(); !errors.Is(err, io.EOF) {
		return p, r.errorAt(after, "unexpected text after the policy; put one policy in each file")
	}
	return p, nil
}

// reader reads the tokens of a document, so that errors have positions and repeated members are noticed.
type reader struct {
	file string
	data []byte
	dec  *jsontext.Decoder
}

func (r *reader) offsetAfterLastToken() int {
	if r.dec == nil {
		return 0
	}
	return int(r.dec.InputOffset())
}

func (r *reader) offsetOfNextToken() int {
	at := r.offsetAfterLastToken()
	for at < len(r.data) && strings.IndexByte(" \t\r\n:,", r.data[at]) >= 0 {
		at++
	}
	return at
}

func (r *reader) errorAt(offset int, format string, args ...any) *SyntaxError {
	before := r.data[:max(0, min(offset, len(r.data)))]
	line := 1 + bytes.Count(before, []byte("\n"))
	column := len(before) - bytes.LastIndexByte(before, '\n')
	return &SyntaxError{File: r.file, Line: line, Column: column, Msg: fmt.Sprintf(format, args...)}
}

func (r *reader) readJSONToken() (jsontext.Token, error) {
	t, err := r.dec.ReadToken()
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return t, r.errorAt(len(r.data), "document ends too early")
	}
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return t, r.errorAt(int(syntax.ByteOffset), "not JSON: %v", syntax.Err)
	}
	return t, err
}

// object reads an object and calls member for each member, which must read the value. Names must be unique; fold says
// that letter case does not distinguish them.
func (r *reader) object(what string, fold bool, member func(name string, at int) error) error {
	start := r.offsetOfNextToken()
	t, err := r.readJSONToken()
	if err != nil {
		return err
	}
	if t.Kind() != jsontext.KindBeginObject {
		return r.errorAt(start, "%s is not an object", what)
	}
	seen := map[string]bool{}
	for r.dec.PeekKind() != jsontext.KindEndObject {
		at := r.offsetOfNextToken()
		t, err := r.readJSONToken()
		if err != nil {
			return err
		}
		name := t.String()
		unique := name
		if fold {
			unique = Fold(name)
		}
		if seen[unique] {
			return r.errorAt(at, "%s has %q twice; keep one", what, name)
		}
		seen[unique] = true
		if err := member(name, at); err != nil {
			return err
		}
	}
	_, err = r.readJSONToken()
	return err
}

// policy parses a policy document. If outermost is set, it also accepts the AWS CLI's output around the document.
func (r *reader) policy(outermost bool) (p Policy, err error) {
	statements, wrapped := false, false
	start := r.offsetOfNextToken()
	err = r.object("policy", false, func(name string, at int) error {
		switch name {
		case "Version":
			p.Version, err = r.readJSONString("Version")
			if err == nil && p.Version != Version2012 && p.Version != "2008-10-17" {
				err = r.errorAt(at, "Version is %q; AWS accepts 2012-10-17 and 2008-10-17", p.Version)
			}
			return err
		case "Id":
			p.ID, err = r.readJSONString("Id")
			return err
		case "Statement":
			statements = true
			p.Statements, err = r.parseStatementOrList()
			return err
		case "PolicyDocument":
			if !outermost {
				break
			}
			wrapped = true
			p, err = r.policy(false)
			return err
		case "PolicyVersion":
			if !outermost {
				break
			}
			wrapped = true
			p, err = r.policyVersion()
			return err
		case "RoleName", "PolicyName":
			if !outermost {
				break
			}
			_, err = r.readJSONString(name)
			return err
		}
		return r.errorAt(at, "policy has the element %q; it takes Version, Id and Statement", name)
	})
	if err == nil && !statements && !wrapped {
		err = r.errorAt(start, "policy has no Statement")
	}
	return p, err
}

// policyVersion reads the document of a version of a managed policy.
func (r *reader) policyVersion() (p Policy, err error) {
	found, start := false, r.offsetOfNextToken()
	err = r.object("PolicyVersion", false, func(name string, _ int) error {
		if name != "Document" {
			return r.dec.SkipValue() // its number and date
		}
		found = true
		p, err = r.policy(false)
		return err
	})
	if err == nil && !found {
		err = r.errorAt(start, "PolicyVersion has no Document; aws iam get-policy-version prints it")
	}
	return p, err
}

func (r *reader) parseStatementOrList() ([]Statement, error) {
	at := r.offsetOfNextToken()
	if at < len(r.data) && r.data[at] == '{' {
		s, err := r.parseStatement()
		return []Statement{s}, err
	}
	t, err := r.readJSONToken()
	if err != nil {
		return nil, err
	}
	if t.Kind() != jsontext.KindBeginArray {
		return nil, r.errorAt(at, "Statement is neither an object nor a list of objects")
	}
	var all []Statement
	for r.dec.PeekKind() != jsontext.KindEndArray {
		s, err := r.parseStatement()
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	_, err = r.readJSONToken()
	return all, err
}

func (r *reader) parseStatement() (s Statement, err error) {
	start := r.offsetOfNextToken()
	err = r.object("statement", false, func(name string, at int) error {
		switch name {
		case "Sid":
			s.Sid, err = r.readJSONString(name)
		case "Effect":
			var text string
			text, err = r.readJSONString(name)
			if s.Effect = Effect(text); err == nil && s.Effect != Allow && s.Effect != Deny {
				err = r.errorAt(at, "Effect is %q; want Allow or Deny", text)
			}
		case "Action", "NotAction":
			err = r.parseActionOrResource(&s.Action, name, at)
		case "Resource", "NotResource":
			err = r.parseActionOrResource(&s.Resource, name, at)
		case "Condition":
			s.Conditions, err = r.parseConditionBlock()
		case "Principal", "NotPrincipal":
			err = r.errorAt(at, "statement has %q: this is a resource or trust policy; give the policy that is attached to the role", name)
		default:
			err = r.errorAt(at, "statement has the element %q; it takes Sid, Effect, Action or NotAction, Resource or NotResource, Condition", name)
		}
		return err
	})
	switch {
	case err != nil:
	case s.Effect == "":
		err = r.errorAt(start, "statement has no Effect")
	case s.Action.Patterns == nil:
		err = r.errorAt(start, "statement has neither Action nor NotAction")
	case s.Resource.Patterns == nil:
		err = r.errorAt(start, "statement has neither Resource nor NotResource")
	}
	return s, err
}

func (r *reader) parseActionOrResource(s *Selector, name string, at int) (err error) {
	if s.Patterns != nil {
		return r.errorAt(at, "statement has both %s and its opposite; keep one", name)
	}
	s.Not = strings.HasPrefix(name, "Not")
	s.Patterns, err = r.values(name, false)
	return err
}

func (r *reader) parseConditionBlock() (all []Condition, err error) {
	err = r.object("Condition", false, func(operator string, _ int) error {
		return r.object(operator, true, func(key string, _ int) error {
			values, err := r.values(operator+" of "+key, true)
			all = append(all, Condition{Operator: operator, Key: key, Values: values})
			return err
		})
	})
	return all, err
}

func (r *reader) readJSONString(what string) (string, error) {
	at := r.offsetOfNextToken()
	t, err := r.readJSONToken()
	if err != nil {
		return "", err
	}
	if t.Kind() != jsontext.KindString {
		return "", r.errorAt(at, "%s is not a string", what)
	}
	return t.String(), nil
}

// values reads one value or a list. Scalars that are not text are accepted only where AWS accepts them.
func (r *reader) values(what string, scalars bool) ([]string, error) {
	at := r.offsetOfNextToken()
	t, err := r.readJSONToken()
	if err != nil {
		return nil, err
	}
	if t.Kind() != jsontext.KindBeginArray {
		s, err := r.value(what, t, at, scalars)
		return []string{s}, err
	}
	all := []string{}
	for r.dec.PeekKind() != jsontext.KindEndArray {
		at := r.offsetOfNextToken()
		t, err := r.readJSONToken()
		if err != nil {
			return nil, err
		}
		s, err := r.value(what, t, at, scalars)
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	_, err = r.readJSONToken()
	return all, err
}

// value returns the token t, read at offset at, as a string. With scalars it also accepts booleans, numbers and "".
func (r *reader) value(what string, t jsontext.Token, at int, scalars bool) (string, error) {
	switch t.Kind() {
	case jsontext.KindString:
		if t.String() == "" && !scalars {
			return "", r.errorAt(at, "%s is an empty string", what)
		}
		return t.String(), nil
	case jsontext.KindTrue, jsontext.KindFalse, jsontext.KindNumber:
		if scalars {
			return t.String(), nil
		}
	}
	return "", r.errorAt(at, "%s is neither a string nor a list of strings", what)
}
