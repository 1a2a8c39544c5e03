/**
 * An OpenID Connect provider on the port in the first argument. It gives signed tokens to two clients, whose secret is "secret". The tokens
 * of "stranger" are meant for another service.
 */
import { generateKeyPairSync } from "node:crypto";
import Provider from "oidc-provider";

const port = Number(process.argv[2]);
const audiences = { "oauthbearer": "kafka", "stranger": "another-service" };
const key = generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" });

new Provider(`http://127.0.0.1:${port}`, {
  jwks: { keys: [key] },
  clients: Object.keys(audiences).map((id) => ({
    client_id: id,
    client_secret: "secret",
    grant_types: ["client_credentials"],
    response_types: [],
    redirect_uris: [],
  })),
  ttl: { ClientCredentials: 3600 },
  features: {
    devInteractions: { enabled: false },
    clientCredentials: { enabled: true },
    resourceIndicators: {
      defaultResource: () => "urn:test",
      getResourceServerInfo: (_context, _resource, { clientId }) => ({
        scope: "",
        audience: audiences[clientId],
        accessTokenFormat: "jwt",
      }),
    },
  },
}).listen(port, "127.0.0.1", () => console.log("ready"));
