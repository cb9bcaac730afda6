package p2p

import (
	"fmt"
	"io"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// decodeRPC reads what this node's GossipSub writes at a time: one RPC with its length.
func decodeRPC(frame []byte) (*pb.RPC, error) {
	var rpc pb.RPC
	if body, size := protowire.ConsumeBytes(frame); size != len(frame) || proto.Unmarshal(body, &rpc) != nil {
		return nil, fmt.Errorf("send gossip: %d bytes are not one RPC", len(frame))
	}
	return &rpc, nil
}

// writeRPC writes an RPC with its length, unless it is empty.
func writeRPC(w io.Writer, rpc *pb.RPC) error {
	body, err := proto.Marshal(rpc)
	if err == nil && len(body) > 0 {
		_, err = w.Write(protowire.AppendBytes(nil, body))
	}
	return err
}
