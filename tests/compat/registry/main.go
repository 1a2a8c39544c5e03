// franz-go's pkg/sr. It handles only the REST API and the schema id, so other libraries encode the values.
// registry_compat.ts describes the commands.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/bufbuild/protocompile"
	"github.com/hamba/avro/v2"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

type order struct {
	ID       int      `json:"id" avro:"id"`
	Tags     []string `json:"tags" avro:"tags"`
	Customer struct {
		Name string `json:"name" avro:"name"`
	} `json:"customer" avro:"customer"`
}

var input struct {
	Bootstrap, URL, Topic, Subject  string
	First, Compatible, Incompatible string
	Files                           map[string]string
	Records                         []struct {
		Key, Schema, ReferenceName, Referenced string
		Type                                   sr.SchemaType
		Indexes                                []int
		InHeader                               bool
		Value                                  order
	}
}

var (
	ctx      = context.Background()
	header   sr.ConfluentHeader
	registry *sr.Client
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func compile(files map[string]string, name string) protoreflect.FileDescriptor {
	compiler := protocompile.Compiler{Resolver: &protocompile.SourceResolver{Accessor: protocompile.SourceAccessorFromMap(files)}}
	return must(compiler.Compile(ctx, name))[0]
}

func referenced(schema sr.Schema) string {
	return must(registry.SchemaTextByVersion(ctx, schema.References[0].Subject, schema.References[0].Version))
}

func avroType(schema sr.Schema) avro.Schema {
	var names avro.SchemaCache
	must(avro.ParseWithCache(referenced(schema), "", &names))
	return must(avro.ParseWithCache(schema.Schema, "", &names))
}

func newMessage(schema sr.Schema, indexes []int) proto.Message {
	file := compile(map[string]string{"main": schema.Schema, schema.References[0].Name: referenced(schema)}, "main")
	message := file.Messages().Get(indexes[0])
	for _, index := range indexes[1:] {
		message = message.Messages().Get(index)
	}
	return dynamicpb.NewMessage(message)
}

func descriptors() any {
	result := map[string][]byte{}
	for name := range input.Files {
		result[name] = must(proto.Marshal(protodesc.ToFileDescriptorProto(compile(input.Files, name))))
	}
	return result
}

func write() any {
	// kafkajs cannot read Snappy, which is the default.
	client := must(kgo.NewClient(kgo.SeedBrokers(input.Bootstrap), kgo.ProducerBatchCompression(kgo.NoCompression())))
	defer client.Close()
	for _, one := range input.Records {
		customer := must(registry.CreateSchema(ctx, one.Key+"-customer", sr.Schema{Type: one.Type, Schema: one.Referenced}))
		references := []sr.SchemaReference{{Name: one.ReferenceName, Subject: customer.Subject, Version: customer.Version}}
		stored := must(registry.CreateSchema(ctx, one.Key+"-value", sr.Schema{Type: one.Type, Schema: one.Schema, References: references}))
		record := kgo.Record{Topic: input.Topic, Key: []byte(one.Key), Value: must(json.Marshal(one.Value))}
		switch one.Type {
		case sr.TypeAvro:
			record.Value = must(avro.Marshal(avroType(stored.Schema), one.Value))
		case sr.TypeProtobuf:
			message := newMessage(stored.Schema, one.Indexes)
			check(protojson.Unmarshal(record.Value, message))
			record.Value = must(proto.Marshal(message))
		}
		if one.InHeader {
			record.Headers = []kgo.RecordHeader{{Key: "__value_schema_id", Value: must(header.AppendEncodeGUID(nil, stored.GUID, one.Indexes))}}
		} else {
			record.Value = append(must(header.AppendEncode(nil, stored.ID, one.Indexes)), record.Value...)
		}
		check(client.ProduceSync(ctx, &record).FirstErr())
	}
	return nil
}

func decode(record *kgo.Record) (value any) {
	defer func() {
		if problem := recover(); problem != nil {
			value = fmt.Sprint(problem)
		}
	}()
	var start []byte
	for _, one := range record.Headers {
		start = append(start, one.Value...)
	}
	id, guid, payload, err := header.DecodeIDOrGUID(append(start, record.Value...))
	check(err)
	var schema sr.Schema
	if guid == "" {
		schema = must(registry.SchemaByID(ctx, id))
	} else {
		schema = must(registry.SchemaByGUID(ctx, guid)).Schema
	}
	switch schema.Type {
	case sr.TypeAvro:
		check(avro.Unmarshal(avroType(schema), payload, &value))
		return value
	case sr.TypeProtobuf:
		indexes, rest, err := header.DecodeIndex(payload, 0)
		check(err)
		message := newMessage(schema, indexes)
		check(proto.Unmarshal(rest, message))
		payload = must(protojson.Marshal(message))
	}
	return json.RawMessage(payload)
}

func read() any {
	client := must(kgo.NewClient(kgo.SeedBrokers(input.Bootstrap), kgo.ConsumeTopics(input.Topic)))
	defer client.Close()
	values := map[string]any{}
	for len(values) < len(input.Records) {
		fetches := client.PollFetches(ctx)
		check(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) { values[string(record.Key)] = decode(record) })
	}
	return values
}

func refusal(_ any, err error) string {
	var response *sr.ResponseError
	if !errors.As(err, &response) {
		panic(fmt.Sprint("expected a refusal, got ", err))
	}
	return fmt.Sprint(response.SchemaError().Code, " ", response.Message)
}

func admin() any {
	subject := input.Subject
	register := func(text string) (sr.SubjectSchema, error) {
		return registry.CreateSchema(ctx, subject, sr.Schema{Schema: text})
	}
	fits := func(text string) bool {
		return must(registry.CheckCompatibility(ctx, subject, -1, sr.Schema{Schema: text})).Is
	}
	first := must(register(input.First))
	check(registry.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatFull}, subject)[0].Err)
	seen := map[string]any{}
	seen["level"] = registry.Compatibility(ctx, subject)[0].Level
	seen["verdicts"] = []bool{fits(input.Compatible), fits(input.Incompatible)}
	seen["incompatible"] = refusal(register(input.Incompatible))
	seen["invalid"] = refusal(register("{"))
	check(registry.SetMode(ctx, sr.ModeReadOnly, subject)[0].Err)
	seen["readOnly"] = refusal(register(input.Compatible))
	check(registry.ResetMode(ctx, subject)[0].Err)
	second := must(register(input.Compatible))
	seen["findsFirst"] = must(registry.LookupSchema(ctx, subject, sr.Schema{Schema: input.First})).ID == first.ID
	seen["findsLatest"] = must(registry.SchemaByVersion(ctx, subject, -1)).ID == second.ID
	seen["versions"] = must(registry.SubjectVersions(ctx, subject))
	seen["unknownId"] = refusal(registry.SchemaByID(ctx, 99999))
	seen["deleted"] = must(registry.DeleteSubject(ctx, subject, sr.SoftDelete))
	must(registry.DeleteSubject(ctx, subject, sr.HardDelete))
	seen["unknownSubject"] = refusal(registry.SubjectVersions(ctx, subject))
	return seen
}

func main() {
	check(json.NewDecoder(os.Stdin).Decode(&input))
	registry = must(sr.NewClient(sr.URLs(input.URL)))
	commands := map[string]func() any{"descriptors": descriptors, "write": write, "read": read, "admin": admin}
	check(json.NewEncoder(os.Stdout).Encode(commands[os.Args[1]]()))
}
