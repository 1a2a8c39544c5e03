/** The routes of Confluent's REST API. `admin/registry_app.ts` serves them, with the logins and the forwarding of the HTTP API. */
import type { Route } from "./request.ts";
import { SCHEMA_ROUTES } from "./schemas.ts";
import { SETTING_ROUTES } from "./settings.ts";
import { SUBJECT_ROUTES } from "./subjects.ts";

export { OnWriter, RegistryRequest, type Route } from "./request.ts";
export { errorResponse, MEDIA_TYPE, textResponse } from "./response.ts";

export const ROUTES: readonly Route[] = [...SUBJECT_ROUTES, ...SCHEMA_ROUTES, ...SETTING_ROUTES].map(inTurn);

/** Makes the requests that parse a body or change the registry take turns, so that one principal cannot fill the memory or the queues. */
function inTurn(route: Route): Route {
  if (route.method === "GET") return route;
  return {
    ...route,
    handle: (request) => request.services.schemaParser.inTurn(request.call.caller.principal, request.deadline, () => route.handle(request)),
  };
}
