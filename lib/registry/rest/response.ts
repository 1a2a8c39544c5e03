/** The responses of Confluent's REST API. */
export const MEDIA_TYPE = "application/vnd.schemaregistry.v1+json";

export const textResponse = (text: string, status = 200): Response =>
  new Response(text, { status, headers: { "content-type": MEDIA_TYPE, "x-content-type-options": "nosniff" } });

/** @param code starts with the HTTP status. */
export const errorResponse = (code: number, message: string): Response =>
  textResponse(JSON.stringify({ error_code: code, message }), Number(String(code).slice(0, 3)));
