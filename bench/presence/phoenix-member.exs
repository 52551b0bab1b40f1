# A node with Phoenix.Tracker, and one process for each user. `PresenceCommands` in commands.ts describes the commands.

defmodule Bench.Tracker do
  use Phoenix.Tracker

  def init(_opts), do: {:ok, nil}

  def handle_diff(diff, state) do
    change = Enum.reduce(diff, 0, fn {_topic, {joins, leaves}}, sum -> sum + length(joins) - length(leaves) end)
    :counters.add(:persistent_term.get(:present), 1, change)
    {:ok, state}
  end
end

defmodule Bench.Commands do
  @topics 1000

  def run(name, args), do: command(name, Enum.map(args, &String.to_integer/1))

  defp command("fill", [users]), do: change_users(fn state -> Enum.reduce(1..users, state, fn _, now -> add(now) end) end)

  defp command("churn", [per_second, seconds]) do
    start = Bench.Clock.now()

    change_users(fn state ->
      Enum.reduce(0..(per_second * seconds - 1), state, fn done, now ->
        until(fn -> done <= (Bench.Clock.now() - start) * per_second / 1000 end)
        replace_random(now)
      end)
    end)
  end

  defp command("until", [users, newest]) do
    until(fn ->
      :counters.get(:persistent_term.get(:present), 1) == users and
        Phoenix.Tracker.get_by_key(Bench.Tracker, topic_of(newest), "user#{newest}") != []
    end)
  end

  # `:erlang.statistics(:runtime)` leaves out the time in the kernel, so it is only for systems other than Linux.
  defp command("cpuMs", []) do
    case File.read("/proc/self/stat") do
      {:ok, stat} -> stat |> String.split() |> Enum.slice(13, 2) |> Enum.map(&(String.to_integer(&1) * 10)) |> Enum.sum()
      _ -> elem(:erlang.statistics(:runtime), 0)
    end
  end

  defp command("bytes", []) do
    Enum.each(Process.list(), &:erlang.garbage_collect/1)
    :erlang.garbage_collect()
    :erlang.memory(:total)
  end

  defp command("listNs", [entries]) do
    topics = for user <- 0..(@topics - 1), do: topic_of(user)
    for topic <- topics, length(Phoenix.Tracker.list(Bench.Tracker, topic)) != entries, do: raise("a list is wrong")
    topics = List.to_tuple(topics)
    Bench.Clock.median(fn turn -> Phoenix.Tracker.list(Bench.Tracker, elem(topics, rem(turn, @topics))) end)
  end

  defp topic_of(user), do: "room:#{rem(user, @topics)}"

  defp change_users(change) do
    Agent.update(Bench.Users, change, :infinity)
    0
  end

  defp add({_user, pids} = state), do: add(state, :array.size(pids))

  defp replace_random({_user, pids} = state) do
    place = :rand.uniform(:array.size(pids)) - 1
    next = add(state, place)
    send(:array.get(place, pids), :leave)
    next
  end

  defp add({user, pids}, place) do
    pid = spawn(fn -> receive do: (:leave -> :ok) end)
    meta = %{online_at: 1_700_000_000 + user, status: "here"}
    {:ok, _} = Phoenix.Tracker.track(Bench.Tracker, pid, topic_of(user), "user#{user}", meta)
    {user + 1, :array.set(place, pid, pids)}
  end

  defp until(holds) do
    if holds.() do
      0
    else
      Process.sleep(10)
      until(holds)
    end
  end
end

:persistent_term.put(:present, :counters.new(1, []))
{:ok, _} = Agent.start_link(fn -> {0, :array.new()} end, name: Bench.Users)
Bench.Member.run(Bench.Tracker, Bench.Commands)
