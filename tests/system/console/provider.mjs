/**
 * An OpenID Connect provider on the port in the first argument, for the console at the URL in the second. Its access tokens are opaque,
 * and only its user info has the email address and the groups.
 */
import { generateKeyPairSync } from "node:crypto";
import Provider from "oidc-provider";

const [port, consoleUrl] = process.argv.slice(2);
const key = generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey.export({ format: "jwk" });

const provider = new Provider(`http://127.0.0.1:${port}`, {
  jwks: { keys: [key] },
  clients: [{ client_id: "console", client_secret: "secret", redirect_uris: [consoleUrl], id_token_signed_response_alg: "ES256" }],
  pkce: { required: () => true },
  claims: { email: ["email"], profile: ["groups"] },
  ttl: { IdToken: 300, AccessToken: 300 },
  findAccount: (_context, sub) => ({ accountId: sub, claims: () => ({ sub, email: `${sub}@example.com`, groups: ["sales", "berlin"] }) }),
});
// The login page would load a font from the internet.
provider.use(async (context, next) => {
  await next();
  if (typeof context.body === "string") context.body = context.body.replace(/@import url\(.*?\);/, "");
});
provider.listen(Number(port), "127.0.0.1", () => console.log("ready"));
