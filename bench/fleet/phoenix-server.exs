# A server with Phoenix.Tracker, and one process for each user. `ServerCommands` in commands.ts describes the commands.

defmodule Bench.Tracker do
  use Phoenix.Tracker

  def init(_opts), do: {:ok, "#{System.pid()}-"}

  def handle_diff(diff, prefix) do
    now = Bench.Clock.now()

    for {_room, {joins, leaves}} <- diff do
      :counters.add(:persistent_term.get(:present), 1, length(joins) - length(leaves))

      for {key, meta} <- joins, not String.starts_with?(key, prefix) do
        :ets.insert(:delays, {key, now - meta.at})
        if meta.status == "last", do: :counters.add(:persistent_term.get(:finished), 1, 1)
      end
    end

    {:ok, prefix}
  end
end

defmodule Bench.Commands do
  @rooms 1000

  def run(name, args), do: command(name, Enum.map(args, &String.to_integer/1))

  defp command("fill", [users]), do: repeat(users, fn _, state -> add(state) end)

  defp command("churn", [per_second, seconds]) do
    step = 1000 / per_second
    start = Bench.Clock.now() + :rand.uniform() * step

    repeat(per_second * seconds, fn done, state ->
      Process.sleep(max(0, round(start + done * step - Bench.Clock.now())))
      replace_random(state, if(done == per_second * seconds - 1, do: "last", else: "here"))
    end)
  end

  defp command("until", [users, writers]) do
    if :counters.get(:persistent_term.get(:present), 1) == users and :counters.get(:persistent_term.get(:finished), 1) >= writers do
      0
    else
      Process.sleep(50)
      command("until", [users, writers])
    end
  end

  defp command("delayMs", [percent]) do
    delays = Enum.sort(for {_key, delay} <- :ets.tab2list(:delays), do: delay)
    Enum.at(delays, div(length(delays) * percent, 100))
  end

  defp command("forgetDelays", []) do
    :ets.delete_all_objects(:delays)
    :counters.put(:persistent_term.get(:finished), 1, 0)
    0
  end

  defp repeat(times, change) do
    Agent.update(Bench.Users, &Enum.reduce(0..(times - 1), &1, change), :infinity)
    0
  end

  defp add({_user, pids} = state), do: add(state, :array.size(pids), "here")

  defp replace_random({_user, pids} = state, status) do
    place = :rand.uniform(:array.size(pids)) - 1
    next = add(state, place, status)
    send(:array.get(place, pids), :leave)
    next
  end

  defp add({user, pids}, place, status) do
    pid = spawn(fn -> receive do: (:leave -> :ok) end)
    meta = %{at: Bench.Clock.now(), status: status}
    {:ok, _} = Phoenix.Tracker.track(Bench.Tracker, pid, "room:#{rem(user, @rooms)}", "#{System.pid()}-#{user}", meta)
    {user + 1, :array.set(place, pid, pids)}
  end
end

:ets.new(:delays, [:named_table, :public])
:persistent_term.put(:finished, :counters.new(1, []))
:persistent_term.put(:present, :counters.new(1, []))
{:ok, _} = Agent.start_link(fn -> {0, :array.new()} end, name: Bench.Users)
Bench.Member.run(Bench.Tracker, Bench.Commands)
