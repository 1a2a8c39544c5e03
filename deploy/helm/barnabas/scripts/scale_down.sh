# Checks the new settings, and removes the nodes from number REPLICAS on, before Kubernetes changes any pod. A failure stops the upgrade.
# The arguments are the flags of the nodes.
set -euo pipefail

if ! report=$(/etc/kafka/docker/run --check --node-id 0 "$@"); then
  sed -n '/^Cannot be used/,$p' <<<"$report" >&2
  exit 1
fi

# An upgrade or a rollback that deletes no pod may be the repair of the cluster. The request finds a node that "kubectl scale" has added.
if ((${CURRENT_REPLICAS:-0} <= REPLICAS)) && ! barnabas health --url "${HOST_PATTERN/ID/$REPLICAS}:9644" &>/dev/null; then
  echo "No pod has to leave"
  exit 0
fi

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

echo "Cannot scale down to $REPLICAS: the cluster does not answer. Keep the number of replicas until it runs again" >&2
exit 1
