/** The operations of the registry in `/v1`, and its own REST API for the requests that other nodes forward. */
import type { Api } from "../../http/api/mod.ts";
import { REGISTRY_PREFIX, type RequestEnv } from "../../http/mod.ts";
import type { RegistryServices } from "../services.ts";
import { forwardedRegistryApp } from "./app.ts";
import { registrationRoutes, subjectRoutes } from "./subjects.ts";

export type * from "./subjects.ts";

export function registryRoutes(api: Api, services: RegistryServices): void {
  if (api.isForwarded) {
    const registry = forwardedRegistryApp(services);
    api.app.all(`${REGISTRY_PREFIX}/*`, ({ req, env }) => registry.fetch(req.raw, env as RequestEnv));
  } else {
    subjectRoutes(api, services);
    registrationRoutes(api, services);
  }
}
