import { describe, expect, test } from "bun:test";
import {
  decodeOAuthBearer,
  decodePlain,
  encodeOAuthBearer,
  encodePlain,
  InvalidJaas,
  isPasswordOf,
  parseJaasConfig,
  parseJaasFile,
  saltPassword,
  SaslFailed,
  ScramClient,
  scramCredentialOf,
  ScramServer,
} from "../../../lib/protocol/mod.ts";

const bytes = (text: string) => new TextEncoder().encode(text);
const text = (message: Uint8Array | null) => message && new TextDecoder().decode(message);

describe("SCRAM", () => {
  const salt = Uint8Array.fromBase64("W22ZaJ0SNY7soEsUEjb6gQ==");
  const credential = scramCredentialOf("SCRAM-SHA-256", saltPassword("SCRAM-SHA-256", "pencil", salt, 4096), salt, 4096);
  const clientOf = (user = "user", password = "pencil") => new ScramClient("SCRAM-SHA-256", user, password, "rOprNGfwEbeRWgbNEkqO");
  const serverOf = (first: Uint8Array) => new ScramServer("SCRAM-SHA-256", first, "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0");

  test("both sides send the messages of the example in RFC 7677", () => {
    const client = clientOf();
    const server = serverOf(client.first);
    const final = client.final(server.challenge(credential));
    expect(text(final)).toBe("c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=");
    const signature = server.verify(final, credential)!;
    expect(text(signature)).toBe("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
    client.verify(signature);
  });

  test("the server refuses a wrong password", () => {
    const client = clientOf("user", "pen");
    const server = serverOf(client.first);
    expect(server.verify(client.final(server.challenge(credential)), credential)).toBeNull();
    expect(["pencil", "pen"].map((password) => isPasswordOf("SCRAM-SHA-256", credential, password))).toEqual([true, false]);
  });

  test("the client refuses a foreign nonce, an extreme iteration count and a wrong signature", () => {
    const own = "r=rOprNGfwEbeRWgbNEkqO";
    for (const challenge of ["r=other,s=AAAA,i=4096", `${own},s=AAAA,i=4096`, `${own}x,s=AAAA,i=1`, `${own}x,s=AAAA,i=999999999`, ""]) {
      expect(() => clientOf().final(bytes(challenge))).toThrow(SaslFailed);
    }
    const client = clientOf();
    expect(() => client.verify(bytes(""))).toThrow(SaslFailed);
    client.final(bytes(`${own}x,s=AAAA,i=4096`));
    expect(() => client.verify(bytes("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="))).toThrow("signature is wrong");
  });

  test("user names may contain commas and equals signs", () => {
    expect(serverOf(clientOf("a=2C,ü=").first).user).toBe("a=2C,ü=");
    expect(() => serverOf(bytes("n,,n=a=b,r=c"))).toThrow(SaslFailed);
  });
});

test("decodePlain() needs exactly three parts", () => {
  expect(decodePlain(encodePlain("ü", "p w"))).toEqual({ authorizationId: "", user: "ü", password: "p w" });
  for (const message of ["", "a\0b", "\0a\0", "\0\0b", "\0a\0b\0"]) expect(() => decodePlain(bytes(message))).toThrow(SaslFailed);
  expect(() => decodePlain(Uint8Array.of(0, 0xff, 0, 97))).toThrow("UTF-8");
});

test("the message of OAUTHBEARER has one token", () => {
  expect(text(encodeOAuthBearer("a.b", { cluster: "c" }))).toBe("n,,\x01auth=Bearer a.b\x01cluster=c\x01\x01");
  expect(decodeOAuthBearer(bytes("n,a=kim,\x01host=h\x01auth=bearer a.b\x01\x01"))).toEqual({ authorizationId: "kim", token: "a.b" });
  for (const rest of ["\x01\x01", "\x01auth=Basic a\x01\x01", "\x01auth=Bearer a\x01auth=Bearer b\x01\x01", "\x01auth=Bearer a"]) {
    expect(() => decodeOAuthBearer(bytes(`n,,${rest}`))).toThrow(SaslFailed);
  }
  expect(() => encodeOAuthBearer("a\x01b")).toThrow(SaslFailed);
  expect(() => encodeOAuthBearer("a", { auth: "b" })).toThrow(SaslFailed);
});

describe("JAAS", () => {
  test("a value has quotes, escapes and comments as in Java", () => {
    const [module] = parseJaasConfig(String.raw`a.b.PlainLoginModule required /* x="y" */ user_a-b=word p="q\"\\;//\101" e='' // rest
      "user_k@x" = 'it"s';`);
    expect(module).toEqual({
      name: "PlainLoginModule",
      options: new Map([["user_a-b", "word"], ["p", 'q"\\;//A'], ["e", ""], ["user_k@x", 'it"s']]),
    });
  });

  test("a file has sections", () => {
    const sections = parseJaasFile('KafkaServer {\n a.A required x="1";\n a.B optional;\n};\nClient {};');
    expect([...sections].map(([name, modules]) => [name, modules.length])).toEqual([["KafkaServer", 2], ["Client", 0]]);
    for (const file of ["A { a.A required;", "A {}", "A {}; A {};"]) expect(() => parseJaasFile(file)).toThrow(InvalidJaas);
  });

  test("an error gives the position and no secret", () => {
    expect(() => parseJaasConfig('A required p="secret"')).toThrow(
      /^expected an option, or ";" after the last one near line 1, column 22$/,
    );
    expect(() => parseJaasConfig('A required\n p="secret;')).toThrow(/^expected a value in quotes near line 2, column 4$/);
    expect(() => parseJaasConfig('A p="secret";')).toThrow('expected "required"');
  });
});
