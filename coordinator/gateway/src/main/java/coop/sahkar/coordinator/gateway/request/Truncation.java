package coop.sahkar.coordinator.gateway.request;

import coop.sahkar.coordinator.gateway.core.MessageContent;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatCall;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.GenerateRequest;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntFunction;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;

/**
 * The ways to shorten a request, from which {@link ContextTruncator} chooses by token count. Pure.
 *
 * <p>A chat first loses its oldest turns, then the oldest tool rounds of its latest turn. If that
 * is not enough, its longest texts lose their middle. Last, it loses system messages and parallel
 * calls. Tool definitions are never shortened.
 */
final class Truncation {
    /** Replaces the middle of a text. */
    static final String OMITTED = "\n[...]\n";

    /** No text is cut to fewer characters. */
    private static final int MIN_CHARS = 64;

    /** More than ordinary text has; the search for a text length starts here. */
    private static final int MAX_CHARS_PER_TOKEN = 16;

    /** Text lengths to choose from; a bisection tries ten of them. */
    private static final int LENGTHS = 1024;

    /**
     * One way to shorten a request, by degrees.
     *
     * @param shortened the request at a level from 0 to {@code maxLevel}; higher is shorter
     */
    record Strategy(int maxLevel, IntFunction<OpenAiRequest> shortened) {}

    private Truncation() {}

    /** The strategies for a request, in the order in which to try them. */
    static List<Strategy> strategies(OpenAiRequest request, int context) {
        GenerateRequest generate = request.generate();
        FillInMiddle infill = request.prompts().fillInMiddle();
        String prompt = generate.getPrompt();
        if (infill != null) {
            return List.of(
                    byLength(
                            context,
                            chars ->
                                    request.withInput(
                                            generate.toBuilder()
                                                    .setPrompt(end(prompt, chars))
                                                    .build(),
                                            new FillInMiddle(
                                                    start(infill.suffix(), chars),
                                                    infill.completionPrefix(),
                                                    infill.files()))));
        }
        if (!generate.hasChat()) {
            return List.of(
                    byLength(
                            context,
                            chars ->
                                    request.withInput(
                                            generate.toBuilder()
                                                    .setPrompt(cut(prompt, chars))
                                                    .build())));
        }
        Chat chat = generate.getChat();
        List<Integer> starts = starts(chat);
        Chat latest = from(chat, starts.getLast());
        Chat minimal = cut(latest, MIN_CHARS);
        return List.of(
                new Strategy(
                        starts.size() - 1, level -> with(request, from(chat, starts.get(level)))),
                byLength(context, chars -> with(request, cut(latest, chars))),
                new Strategy(
                        minimal.getMessagesCount() - 1,
                        level -> with(request, withoutExtras(minimal, level))));
    }

    /** The request with a short placeholder as its input, to validate everything else. */
    static GenerateRequest withoutText(GenerateRequest request) {
        GenerateRequest.Builder builder = request.toBuilder();
        if (!request.hasChat()) {
            return builder.setPrompt(start(request.getPrompt(), MIN_CHARS)).build();
        }
        builder.getChatBuilder().clearMessages().addMessagesBuilder().setRole("user");
        return builder.build();
    }

    private static Strategy byLength(int context, IntFunction<OpenAiRequest> cutTo) {
        long longest = (long) context * MAX_CHARS_PER_TOKEN;
        return new Strategy(
                LENGTHS,
                level -> cutTo.apply(MIN_CHARS + (int) (longest * (LENGTHS - level) / LENGTHS)));
    }

    private static OpenAiRequest with(OpenAiRequest request, Chat chat) {
        return request.withInput(request.generate().toBuilder().setChat(chat).build());
    }

    /** Where the kept part may start: at 0, a user message, or a later assistant message. */
    private static List<Integer> starts(Chat chat) {
        int lastUserIndex = lastUser(chat);
        int end = chat.getMessagesCount() - (chat.getContinuesLast() ? 1 : 0);
        List<Integer> starts = new ArrayList<>(List.of(0));
        for (int i = 1; i < end; i++) {
            if (chat.getMessages(i).getRole().equals(i <= lastUserIndex ? "user" : "assistant")) {
                starts.add(i);
            }
        }
        return starts;
    }

    private static int lastUser(Chat chat) {
        int index = chat.getMessagesCount() - 1;
        while (index >= 0 && !chat.getMessages(index).getRole().equals("user")) {
            index--;
        }
        return index;
    }

    /** The messages from {@code start} on, plus system messages and the last user message. */
    private static Chat from(Chat chat, int start) {
        int lastUserIndex = lastUser(chat);
        return keeping(
                chat,
                i ->
                        i >= start
                                || i == lastUserIndex
                                || chat.getMessages(i).getRole().equals("system"));
    }

    /**
     * Drops the system messages before {@code end}, and the tool results there with their calls.
     */
    private static Chat withoutExtras(Chat chat, int end) {
        Chat.Builder kept =
                keeping(
                        chat,
                        i -> i >= end || chat.getMessages(i).getRole().matches("user|assistant"))
                        .toBuilder();
        List<String> answered =
                kept.getMessagesList().stream().map(ChatMessage::getCallId).toList();
        for (ChatMessage.Builder message : kept.getMessagesBuilderList()) {
            List<ChatCall> calls =
                    message.getCallsList().stream()
                            .filter(call -> answered.contains(call.getId()))
                            .toList();
            message.clearCalls().addAllCalls(calls);
        }
        return kept.build();
    }

    private static Chat keeping(Chat chat, IntPredicate index) {
        return chat.toBuilder()
                .clearMessages()
                .addAllMessages(
                        IntStream.range(0, chat.getMessagesCount())
                                .filter(index)
                                .mapToObj(chat::getMessages)
                                .toList())
                .build();
    }

    private static Chat cut(Chat chat, int chars) {
        Chat.Builder shorter = chat.toBuilder();
        for (ChatMessage.Builder message : shorter.getMessagesBuilderList()) {
            MessageContent.map(message, text -> cut(text, chars), MessageContent::add);
            message.setThought(cut(message.getThought(), chars));
            for (ChatCall.Builder call : message.getCallsBuilderList()) {
                call.setArguments(cut(call.getArguments(), chars));
            }
        }
        return shorter.build();
    }

    /** Keeps both ends, where instructions and questions usually are. */
    private static String cut(String text, int chars) {
        return text.length() <= chars + OMITTED.length()
                ? text
                : start(text, chars / 2) + OMITTED + end(text, chars - chars / 2);
    }

    /** At most the first {@code chars} characters, without splitting a surrogate pair. */
    static String start(String text, int chars) {
        return text.substring(0, boundary(text, Math.min(chars, text.length())));
    }

    private static String end(String text, int chars) {
        return text.substring(boundary(text, Math.max(0, text.length() - chars)));
    }

    private static int boundary(String text, int index) {
        return index > 0 && Character.isHighSurrogate(text.charAt(index - 1)) ? index - 1 : index;
    }
}
