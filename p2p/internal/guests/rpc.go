package guests

import (
	"errors"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// The generated decoder would turn every two bytes of a crafted RPC into a structure of hundreds. This file
// reads one entry at a time instead, and allocates nothing.

var errMalformed = errors.New("it is no RPC of GossipSub")

// These are the tags of the fields in GossipSub's rpc.proto. A field with another number or type is skipped.
var (
	rpcSubscriptions = protowire.EncodeTag(1, protowire.BytesType)
	rpcPublish       = protowire.EncodeTag(2, protowire.BytesType)

	subscriptionSubscribe = protowire.EncodeTag(1, protowire.VarintType)
	subscriptionTopic     = protowire.EncodeTag(2, protowire.BytesType)

	messageFrom  = protowire.EncodeTag(1, protowire.BytesType)
	messageData  = protowire.EncodeTag(2, protowire.BytesType)
	messageTopic = protowire.EncodeTag(4, protowire.BytesType)
)

// entry is a subscription or a message of an RPC. Its slices are parts of that RPC.
type entry struct {
	isMessage  bool
	topic      []byte
	subscribes bool   // of a subscription; false ends it
	from, data []byte // of a message
}

// decodeRPC passes the entries of an RPC to visit, until that returns an error. It skips control messages.
func decodeRPC(rpc []byte, visit func(entry) error) error {
	for len(rpc) > 0 {
		f, rest, err := cutField(rpc)
		if err != nil {
			return err
		}
		rpc = rest
		if f.tag != rpcSubscriptions && f.tag != rpcPublish {
			continue
		}
		e, err := decodeEntry(f.bytes, f.tag == rpcPublish)
		if err == nil {
			err = visit(e)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func decodeEntry(raw []byte, isMessage bool) (entry, error) {
	e := entry{isMessage: isMessage}
	for len(raw) > 0 {
		f, rest, err := cutField(raw)
		if err != nil {
			return entry{}, err
		}
		raw = rest
		switch {
		case isMessage && f.tag == messageFrom:
			e.from = f.bytes
		case isMessage && f.tag == messageData:
			e.data = f.bytes
		case isMessage && f.tag == messageTopic, !isMessage && f.tag == subscriptionTopic:
			e.topic = f.bytes
		case !isMessage && f.tag == subscriptionSubscribe:
			e.subscribes = f.integer != 0
		}
	}
	return e, nil
}

// field is a field of a protocol buffer.
type field struct {
	tag     uint64 // its number and its type
	bytes   []byte
	integer uint64
}

// cutField returns the first field of a protocol buffer, and the bytes after it.
func cutField(raw []byte) (f field, rest []byte, err error) {
	number, kind, length := protowire.ConsumeTag(raw)
	if length < 0 {
		return f, nil, errMalformed
	}
	f.tag = protowire.EncodeTag(number, kind)
	raw = raw[length:]
	switch kind {
	case protowire.BytesType:
		f.bytes, length = protowire.ConsumeBytes(raw)
	case protowire.VarintType:
		f.integer, length = protowire.ConsumeVarint(raw)
	case protowire.Fixed32Type, protowire.Fixed64Type:
		length = protowire.ConsumeFieldValue(number, kind, raw)
	default: // Groups are obsolete, and could be nested deeply.
		return f, nil, errMalformed
	}
	if length < 0 {
		return f, nil, errMalformed
	}
	return f, raw[length:], nil
}

// encodeRPC returns an RPC with its length before it.
func encodeRPC(rpc *pb.RPC) []byte {
	frame := protowire.AppendVarint(nil, uint64(proto.Size(rpc)))
	frame, _ = proto.MarshalOptions{}.MarshalAppend(frame, rpc) // It has no required fields.
	return frame
}
