// Package protobuf walks the messages of kOps's gossip in place: a generated decoder would allocate a message before it is
// known whether it is wanted. The encoding is protowire's; see there for appending and sizes.
package protobuf

import (
	"errors"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// Field is one field on the wire.
type Field struct {
	Num   protowire.Number
	Type  protowire.Type
	Value uint64 // of a varint
	Data  []byte // of a length-delimited field; it aliases the message
}

// Scan calls visit for each field of message in order and stops at the first error. visit must ignore fields that it does
// not know, as proto3 requires. Groups, which proto3 does not have, are an error.
func Scan(message []byte, visit func(Field) error) error {
	for len(message) > 0 {
		num, typ, n := protowire.ConsumeTag(message)
		if n < 0 {
			return protowire.ParseError(n)
		}
		if !num.IsValid() {
			return errors.New("field number out of range")
		}
		message = message[n:]
		f := Field{Num: num, Type: typ}
		switch typ {
		case protowire.VarintType:
			f.Value, n = protowire.ConsumeVarint(message)
		case protowire.BytesType:
			f.Data, n = protowire.ConsumeBytes(message)
			f.Data = slices.Clip(f.Data)
		case protowire.StartGroupType, protowire.EndGroupType:
			return errors.New("protobuf groups are not supported")
		default:
			n = protowire.ConsumeFieldValue(num, typ, message)
		}
		if n < 0 {
			return protowire.ParseError(n)
		}
		if err := visit(f); err != nil {
			return err
		}
		message = message[n:]
	}
	return nil
}

// AppendBytes appends a length-delimited field.
func AppendBytes[T string | []byte](dst []byte, num protowire.Number, content T) []byte {
	return append(AppendHeader(dst, num, len(content)), content...)
}

// AppendHeader appends the tag and length of a field, whose content the caller appends next.
func AppendHeader(dst []byte, num protowire.Number, size int) []byte {
	return protowire.AppendVarint(protowire.AppendTag(dst, num, protowire.BytesType), uint64(size))
}

// SizeBytes returns the encoded size of a field with size bytes of content.
func SizeBytes(num protowire.Number, size int) int {
	return protowire.SizeTag(num) + protowire.SizeBytes(size)
}
