// Creates a ConfigMap through the gRPC API, watches until it appears, and deletes it.
const fs = require("node:fs");
const grpc = require("@grpc/grpc-js");
const loader = require("@grpc/proto-loader");

const definition = loader.loadSync(`${__dirname}/api.proto`, { enums: String, defaults: true });
const { Api } = grpc.loadPackageDefinition(definition).argosy.v1;
const api = new Api(process.env.ADDRESS, grpc.credentials.createSsl(fs.readFileSync("ca.crt")), {
  "grpc.ssl_target_name_override": "localhost", // Node.js does not accept an IP address as a TLS server name.
  "grpc.max_receive_message_length": 64 << 20,
});
const metadata = new grpc.Metadata();
metadata.set("authorization", `Bearer ${process.env.TOKEN}`);

const target = { version: "v1", resource: "configmaps", namespace: "default" };
const configMap = { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "from-node" } };

api.create({ target, json: Buffer.from(JSON.stringify(configMap)) }, metadata, (error) => {
  if (error && error.code !== grpc.status.ALREADY_EXISTS) throw error;
  api.watch({ target, fieldSelector: "metadata.name=from-node" }, metadata).on("data", ({ events }) => {
    for (const event of events) {
      console.log(event.type, JSON.parse(event.json).metadata.name);
      if (event.type === "DELETED") process.exit();
      api.deleteObject({ target: { ...target, name: "from-node" } }, metadata, (error) => {
        if (error) throw error;
      });
    }
  });
});
