package coop.sahkar.client;

import java.util.Iterator;
import java.util.Set;
import java.util.TreeSet;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.databind.BeanDescription;
import tools.jackson.databind.DeserializationConfig;
import tools.jackson.databind.DeserializationContext;
import tools.jackson.databind.ValueDeserializer;
import tools.jackson.databind.deser.SettableBeanProperty;
import tools.jackson.databind.deser.ValueDeserializerModifier;
import tools.jackson.databind.deser.bean.BeanDeserializerBase;
import tools.jackson.databind.deser.bean.BuilderBasedDeserializer;
import tools.jackson.databind.deser.std.DelegatingDeserializer;
import tools.jackson.databind.exc.MismatchedInputException;
import tools.jackson.databind.util.TokenBuffer;

/**
 * Rejects an object that lacks a property. Unlike Jackson's own check, it covers fields and
 * setters, and lets optional, nullable and ignored properties be absent.
 */
final class RequiredComponents extends ValueDeserializerModifier {
    private static final long serialVersionUID = 1;

    @Override
    public ValueDeserializer<?> modifyDeserializer(
            DeserializationConfig config,
            BeanDescription.Supplier bean,
            ValueDeserializer<?> deserializer) {
        return deserializer instanceof BeanDeserializerBase
                ? new Checked(deserializer, bean.get())
                : deserializer;
    }

    private static final class Checked extends DelegatingDeserializer {
        private final BeanDescription description;

        Checked(ValueDeserializer<?> delegate, BeanDescription description) {
            super(delegate);
            this.description = description;
        }

        @Override
        protected ValueDeserializer<?> newDelegatingInstance(ValueDeserializer<?> delegate) {
            return new Checked(delegate, description);
        }

        @Override
        public Object deserialize(JsonParser parser, DeserializationContext context) {
            // A subtype's parser is already behind the discriminator.
            boolean isInside =
                    parser.hasToken(JsonToken.PROPERTY_NAME)
                            || parser.hasToken(JsonToken.END_OBJECT);
            if (!(isInside || parser.hasToken(JsonToken.START_OBJECT))
                    || !(_delegatee instanceof BeanDeserializerBase bean)
                    || bean.getValueInstantiator().canCreateUsingDelegate()) {
                return super.deserialize(parser, context);
            }
            Set<String> names = new TreeSet<>(String.CASE_INSENSITIVE_ORDER);
            TokenBuffer copy = context.bufferForInputBuffering(parser);
            copy.writeStartObject();
            JsonToken token = isInside ? parser.currentToken() : parser.nextToken();
            for (; token == JsonToken.PROPERTY_NAME; token = parser.nextToken()) {
                names.add(parser.currentName());
                copy.copyCurrentStructure(parser);
            }
            copy.writeEndObject();
            requireProperties(bean, names, context);
            return super.deserialize(copy.asParserOnFirstToken(context, parser), context);
        }

        private void requireProperties(
                BeanDeserializerBase bean, Set<String> names, DeserializationContext context) {
            for (Iterator<SettableBeanProperty> all = bean.properties(); all.hasNext(); ) {
                SettableBeanProperty property = all.next();
                if (!names.contains(property.getName())
                        && property.findAliases(context.getConfig()).stream()
                                .noneMatch(alias -> names.contains(alias.getSimpleName()))
                        && BeanIntrospector.isRead(context.getConfig(), property)
                        && !isOptional(bean, property)) {
                    throw MismatchedInputException.from(
                                    context.getParser(), property.getType(), "Missing property")
                            .prependPath(description.getBeanClass(), property.getName());
                }
            }
        }

        /** A builder lacks the annotations of its class, so it checks its objects by itself. */
        private boolean isOptional(BeanDeserializerBase bean, SettableBeanProperty property) {
            return !property.getType().isPrimitive()
                    && (property.getType().isReferenceType()
                            || bean instanceof BuilderBasedDeserializer
                            || Nullness.NONE.property(description, property).isNullable());
        }
    }
}
