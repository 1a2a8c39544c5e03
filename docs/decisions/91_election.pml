/*
 * A Spin model of the election of a partition's leader (decision 91). `bun test ./tests/sim/model/election_model.ts` checks it.
 *
 * There are three replicas and two records, min.insync.replicas is 2, and the controller never forgets anything. Nodes crash and stop at
 * any moment, and one disk fails. Each macro WITHOUT_… removes one rule, and Spin must then find an error.
 *
 * A set of nodes is a bit mask, and so is a log: each write takes the next bit. Writes are ordered by leader epoch and offset, so the
 * larger number is the better log.
 */
#define BIT(n)      (1 << (n))
#define HAS(set, n) (((set) & BIT(n)) != 0)
#define COUNT(set)  (((set) & 1) + ((set) >> 1 & 1) + ((set) >> 2 & 1))
#define FIRST(set)  ((set) & -(set))
#define LAST(log)   ((log) >= 2 -> 2 : (log))
#define WITHIN(part, all) (((part) & ~(all)) == 0)
#define ALL  7
#define NONE 3

/* The nodes. */
byte log[4];
byte running = ALL;   /* the process runs, and has registered */
byte stopped;         /* the disk shows a clean stop of the last registered process */
byte emptied;         /* the directory is new, and the controller does not know that yet */
byte damaged = NONE;  /* this node cannot read the record `hole` at the end of its log */
byte hole;

/* The metadata. */
byte leader = 0, isr = ALL, elr, doubtful, unfenced = ALL;

/* The observer. */
byte nextRecord = 1, committed;
bool hasDiskFailed, isCalm;

#define ELIGIBLE (isr | elr)
#define LEADS    (leader != NONE && HAS(running, leader))
#define TRUSTED  (unfenced & (COUNT(ELIGIBLE) == 1 -> ALL : ~doubtful))
#define MISSING(n)  FIRST(log[leader] & ~log[n])
#define IS_STUCK    (leader == damaged && !(log[0] & log[1] & hole || log[0] & log[2] & hole || log[1] & log[2] & hole))
#define MAY_FAIL(n) (n == 0 && !isCalm && !hasDiskFailed) /* The nodes are alike, so the bad disk is always on the first. */
#define IS_WRITABLE (LEADS && isr == ALL && doubtful == 0)

/* A replica stops being eligible only if the partition can commit without it. */
inline setInSync(next) {
  elr = (COUNT(next) >= 2 -> 0 : ELIGIBLE & ~(next));
  isr = next
}

inline elect(n) {
  leader = n;
  doubtful = doubtful & ~BIT(n);
  if :: !HAS(isr, n) -> setInSync(BIT(n)) :: else fi
}

/* `electLeader`: a replica without doubt leads at once, and so does the only eligible one. */
inline electLeader() {
  if
  :: leader != NONE && HAS(isr & unfenced & ~doubtful, leader)
  :: else ->
    candidates = ((isr & TRUSTED) != 0 -> isr & TRUSTED : elr & TRUSTED);
    if
    :: HAS(candidates, 0) -> elect(0)
    :: HAS(candidates, 1) -> elect(1)
    :: HAS(candidates, 2) -> elect(2)
    :: else -> leader = NONE; setInSync(0)
    fi;
    candidates = 0
  fi
}

inline forget(n) {
  elr = ELIGIBLE & ~BIT(n);
  isr = isr & ~BIT(n);
  setInSync(isr)
}

/* `registerBroker` */
inline register(n) {
#ifdef WITHOUT_STAYING_ELIGIBLE
  if :: !HAS(stopped, n) && COUNT(ELIGIBLE) > 1 -> forget(n) :: else fi;
#endif
#ifdef WITHOUT_DURABLE_DOUBT
  doubtful = doubtful & ~BIT(n);
#endif
#ifndef WITHOUT_DOUBT
  if :: !HAS(stopped, n) -> doubtful = doubtful | BIT(n) :: else fi;
#endif
  if :: HAS(emptied, n) -> forget(n) :: else fi;
  running = running | BIT(n); unfenced = unfenced | BIT(n); stopped = stopped & ~BIT(n); emptied = 0;
  electLeader()
}

#ifdef WITHOUT_WAITING_FOR_TWO
#define ANSWERS_MIN 1
#else
#define ANSWERS_MIN 2
#endif
#define ANSWERS (ELIGIBLE & unfenced & running)
#define BEATS(n, m, among) (!HAS(among, m) || log[n] >= log[m])
#define IS_BEST(n, among)  (HAS(among, n) && BEATS(n, 0, among) && BEATS(n, 1, among) && BEATS(n, 2, among))
#ifdef WITHOUT_BEST_LOG
#define WINS(n) HAS(ANSWERS, n)
#else
#define WINS(n) IS_BEST(n, ANSWERS)
#endif
#ifdef WITHOUT_BEST_UNCLEAN_LOG
#define WINS_UNCLEAN(n) HAS(running, n)
#else
#define WINS_UNCLEAN(n) IS_BEST(n, running)
#endif
#ifdef WITHOUT_MATCHING
#define IS_MATCHED(n) true
#else
#define IS_MATCHED(n) (log[n] == log[leader])
#endif
#ifdef WITHOUT_RESIGNING
#define MUST_RESIGN false
#else
#define MUST_RESIGN IS_STUCK
#endif
#define IS_BEHIND(n, m) (HAS(running, m) && log[n] != log[m] && WITHIN(log[n], log[m]))

inline step(n) {
  if
  /* Faults. The controller notices a crash only later. */
  :: !isCalm && HAS(running, n) -> running = running & ~BIT(n); if :: stopped = stopped | BIT(n) :: skip fi
  :: MAY_FAIL(n) && !HAS(running, n) -> hasDiskFailed = true; log[n] = 0; emptied = BIT(n); stopped = stopped & ~BIT(n)
  :: MAY_FAIL(n) && !HAS(running | stopped, n) -> hasDiskFailed = true; log[n] = log[n] & ~LAST(log[n])
  :: MAY_FAIL(n) && log[n] != 0 -> hasDiskFailed = true; damaged = n; hole = LAST(log[n])
  :: !isCalm && LEADS && n != leader && HAS(isr, n) -> setInSync(isr & ~BIT(n))

  /* The controller. */
  :: !HAS(running, n) -> register(n)
  :: !HAS(running, n) && HAS(unfenced, n) -> unfenced = unfenced & ~BIT(n); setInSync(isr & ~BIT(n)); electLeader()
  :: leader == NONE && COUNT(ANSWERS) >= ANSWERS_MIN && WINS(n) -> elect(n)

  /* An operator's unclean election. It may lose records, so the run ends here. */
  :: !isCalm && leader == NONE && WINS_UNCLEAN(n) -> assert(!IS_BEHIND(n, 0) && !IS_BEHIND(n, 1) && !IS_BEHIND(n, 2)); goto done

  /* The leader, and its follower `n`. */
  :: !isCalm && LEADS && n == leader && nextRecord <= 2 && COUNT(isr) >= 2 -> log[n] = log[n] | nextRecord; nextRecord = nextRecord << 1
  :: LEADS && HAS(running, n) && !WITHIN(log[n], log[leader]) ->
    log[n] = log[n] & log[leader];
    if :: n == damaged && (log[n] & hole) == 0 -> damaged = NONE; hole = 0 :: else fi
  :: LEADS && HAS(running, n) && WITHIN(log[n], log[leader]) && MISSING(n) != 0 && !(leader == damaged && MISSING(n) == hole) ->
    log[n] = log[n] | MISSING(n)
  :: LEADS && HAS(running & (doubtful | ~isr), n) && IS_MATCHED(n) -> doubtful = doubtful & ~BIT(n); setInSync(isr | BIT(n))

  /* A damaged record is repaired from any replica. If none has it, the leader gives way to another eligible replica. */
  :: HAS(running, damaged) && n != damaged && HAS(running, n) && (log[n] & hole) != 0 -> damaged = NONE; hole = 0
  :: LEADS && n == leader && MUST_RESIGN && (ELIGIBLE & unfenced & ~BIT(n)) != 0 -> forget(n); electLeader()
  fi
}

active proctype cluster() {
  byte candidates;
  do
  :: atomic {
      if :: step(0) :: step(1) :: step(2) :: !isCalm && running == ALL -> isCalm = true fi;
      if
      :: LEADS && COUNT(isr) >= 2 && elr == 0 && WITHIN(isr, running) ->
        committed = committed | ((HAS(isr, 0) -> log[0] : ALL) & (HAS(isr, 1) -> log[1] : ALL) & (HAS(isr, 2) -> log[2] : ALL))
      :: else
      fi;
      /* Other replicas return only through a leader. Forgetting their state keeps the search small. */
      doubtful = doubtful & ELIGIBLE;
      stopped = stopped & ELIGIBLE;
      /* No acknowledged record is lost. */
      assert(!LEADS || WITHIN(committed, log[leader]))
    }
  od;
done:
}

/* When all nodes run and the faults have ended, all replicas get in sync without an operator. */
ltl recovers { [] (isCalm -> <> IS_WRITABLE) }
