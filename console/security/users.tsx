/** The users whose passwords the cluster stores. */
import {
  api,
  apiList,
  Await,
  type Column,
  Confirm,
  DialogButton,
  FormDialog,
  href,
  may,
  me,
  Name,
  Notice,
  type Responses,
  TextField,
  useData,
  useForm,
} from "../ui/mod.ts";
import { List } from "./list.tsx";

type User = Responses.User;

const COLUMNS: readonly Column<User>[] = [
  { label: "User", cell: ({ name }) => <Name>{name}</Name>, sortBy: ({ name }) => name },
  { label: "Mechanisms", width: 280, cell: ({ mechanisms }) => <span class="muted">{mechanisms.join(", ")}</span> },
  {
    label: "Access",
    width: 110,
    cell: ({ name }) => <a href={href(["security", "acls"], { q: `User:${name}` })}>Show ACLs</a>,
  },
];

const ACTIONS: Column<User> = {
  label: "Actions",
  width: 240,
  isNumeric: true,
  isLabelHidden: true,
  cell: ({ name }) => (
    <>
      <DialogButton kind="quiet" label={`Change password of ${name}`} dialog={(close) => <SetPassword user={name} onClose={close} />}>
        Change password
      </DialogButton>
      <DialogButton kind="quiet" label={`Delete ${name}`} dialog={(close) => <DeleteUser name={name} onClose={close} />}>
        Delete
      </DialogButton>
    </>
  ),
};

const isMe = (name: string): boolean => me.value?.principal === `User:${name}`;

export function Users() {
  const loaded = useData((signal) => apiList(["users"], (page: Responses.UserPage) => page.users, { signal }), []);
  const mayChange = may("alter", "cluster");
  return (
    <Await loaded={loaded}>
      {(users) => (
        <>
          <List
            noun="users"
            rows={users}
            columns={COLUMNS}
            textOf={({ name }) => name}
            mayChange={mayChange}
            actions={ACTIONS}
            add={<DialogButton kind="primary" dialog={(close) => <SetPassword taken={users} onClose={close} />}>Create user</DialogButton>}
          >
            Users log in with a password on SASL listeners. Start the broker with <code>--secure</code> to get such a listener.
          </List>
          <p class="hint">Users from JAAS settings, tokens and certificates are not listed.</p>
        </>
      )}
    </Await>
  );
}

/** Changes the password of `user`, or creates a user whose name is not `taken`. */
function SetPassword({ user, taken, onClose }: { user?: string; taken?: readonly User[]; onClose: () => void }) {
  const [{ name, password, again }, bind] = useForm({ name: user ?? "", password: "", again: "" });
  const submit = async () => {
    if (taken?.some((one) => one.name === name)) throw new Error(`The user "${name}" exists: choose another name`);
    if (password !== again) throw new Error("The passwords differ: type them again");
    await api("PUT", ["users", name], { body: { password } });
    return user === undefined ? `Created the user "${name}"` : `Changed the password of "${name}"`;
  };
  return (
    <FormDialog
      title={user === undefined ? "Create user" : `Change the password of "${user}"`}
      action={user === undefined ? "Create" : "Change"}
      onSubmit={submit}
      onClose={onClose}
    >
      {user === undefined ? <TextField label="Name" required {...bind("name")} /> : (
        <Notice tone="warning">
          The old password stops working at once, and {isMe(user) ? "you must log in again" : "the user's sessions in the console end"}.
        </Notice>
      )}
      <TextField label="Password" type="password" autocomplete="new-password" required {...bind("password")} />
      <TextField label="Password again" type="password" autocomplete="new-password" required {...bind("again")} />
    </FormDialog>
  );
}

function DeleteUser({ name, onClose }: { name: string; onClose: () => void }) {
  const submit = () => api("DELETE", ["users", name]).then(() => `Deleted the user "${name}"`);
  return (
    <Confirm title={`Delete the user "${name}"?`} action="Delete user" onSubmit={submit} onClose={onClose}>
      {isMe(name) && (
        <p>
          <strong>This is your own user.</strong>
        </p>
      )}
      The password is lost, and all connections of the user close. Its ACLs and quotas stay.
    </Confirm>
  );
}
