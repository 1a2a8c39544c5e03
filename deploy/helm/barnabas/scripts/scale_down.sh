# Removes the nodes from number REPLICAS on, before Kubernetes deletes their pods. A failure stops the upgrade.
set -euo pipefail

for ((id = 0; id < REPLICAS; id++)); do
  url=${HOST_PATTERN/ID/$id}:9644
  state=$(barnabas cluster balance --dry-run --json --url "$url") || continue
  nodes=$(grep -oE '"id": *[0-9]+' <<<"$state" | grep -oE '[0-9]+')
  leaving=()
  for node in $nodes; do
    if ((node >= REPLICAS)); then leaving+=("$node"); fi
  done
  if ((${#leaving[@]} > 0)); then exec barnabas cluster remove "${leaving[@]}" --yes --url "$url"; fi
  echo "No node has to leave"
  exit 0
done

# An upgrade that deletes no pod may be the repair of the cluster. In a rollback, only DNS knows the current pods.
if ((CURRENT_REPLICAS > REPLICAS)) || getent hosts "${HOST_PATTERN/ID/$REPLICAS}"; then
  echo "Cannot scale down to $REPLICAS: the cluster does not answer. Keep the number of replicas until it runs again" >&2
  exit 1
fi
echo "The cluster does not answer. Continuing, because no pod has to leave"
