/** The routes of Confluent's REST API. `registry/http/app.ts` serves them, with the logins and the forwarding of the HTTP API. */
import type { Route } from "./request.ts";
import { SCHEMA_ROUTES } from "./schemas.ts";
import { DELETE_CONTEXT, SERVER_ROUTES, UNSUPPORTED_PATHS } from "./server.ts";
import { SETTING_ROUTES } from "./settings.ts";
import { SUBJECT_ROUTES } from "./subjects.ts";

export { OnWriter, RegistryRequest, type Route } from "./request.ts";
export { errorResponse, MEDIA_TYPE, textResponse } from "./response.ts";

/** Returns a path, and the same path for clients that have a context as their base URL. */
const inAllContexts = (path: string) => [path, `/contexts/:context${path === "/" ? "" : path}`];

export const ROUTES: readonly Route[] = [...SUBJECT_ROUTES, ...SCHEMA_ROUTES, ...SETTING_ROUTES, ...SERVER_ROUTES].map(inTurn)
  .flatMap((route) => inAllContexts(route.path).map((path) => ({ ...route, path })))
  .concat(DELETE_CONTEXT);

/** These get status 404: serializers ask for associations, and go on without them only after this status. */
export const UNSUPPORTED_ROUTES = Object.entries(UNSUPPORTED_PATHS)
  .flatMap(([path, feature]) => inAllContexts(path).map((path) => ({ path, message: `Barnabas does not support ${feature}` })));

/** Makes the requests that parse a body or change the registry take turns, so that one principal cannot fill the memory or the queues. */
function inTurn(route: Route): Route {
  if (route.method === "GET") return route;
  return {
    ...route,
    handle: (request) => request.services.schemaParser.inTurn(request.call.caller.principal, request.deadline, () => route.handle(request)),
  };
}
